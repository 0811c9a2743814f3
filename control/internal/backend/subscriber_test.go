package backend_test

import (
	"errors"
	"strings"
	"testing"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
)

// The next message is published only when the last one would be shown. Together they exceed what the node sends ahead.
func TestSubscribe_IdleAfterEachSingleMessage(t *testing.T) {
	a, _ := startPair(t)
	c := admin.Open(a.socket)
	defer c.Close()
	const count = 300
	published, received := 0, 0
	err := c.Subscribe(t.Context(), "", "t", admin.Subscriber{
		Ready: func() {},
		Idle: func() bool {
			published++
			return published == received+1 && a.node.Topics().Publish(t.Context(), "t", []byte(numbered(received, 10_000))) == nil
		},
		Message: func(m *frames.PublicationBody) bool {
			if string(m.Data) != numbered(received, 10_000) || m.Topic != "t" || m.From != a.node.ID().String() {
				t.Errorf("message %d is %.10q of %s from %s", received, m.Data, m.Topic, m.From)
			}
			received++
			return received < count
		},
	})
	if err != nil || received != count {
		t.Errorf("Subscribe = %v after %d of %d messages", err, received, count)
	}
}

func TestSubscribe_RefusalHasExitCodeAndHint(t *testing.T) {
	a, _ := startPair(t)
	c := admin.Open(a.socket)
	defer c.Close()
	if err := a.node.Topics().Close(); err != nil {
		t.Fatal(err)
	}
	err := c.Subscribe(t.Context(), "", "t", admin.Subscriber{})
	if e, ok := errors.AsType[*exit.Error](err); !ok || e.Code != exit.NoNode || !strings.Contains(e.Hint, "the node is stopping") {
		t.Errorf("Subscribe = %#v", err)
	}
}
