package topic_test

import (
	"errors"
	"testing"
	"time"

	"kith/cluster"
	"kith/topic"
)

func TestTryPublish_DeclinesWhatFails(t *testing.T) {
	inPair(t, func(n *cluster.Node) {
		n.AllowTopics = map[string]topic.Access{"t.closed": {Publish: []string{"sub"}}}
		n.Topics().MaxMessage = 4
		n.Topics().Validate = func(m topic.Message) error { return map[string]error{"bad": errors.New("invalid")}[string(m.Data)] }
	}, func(t *testing.T, p pair) {
		hub, sub := p.Node("pub").Topics(), p.subscribe("t.*")
		for _, c := range []struct {
			name, data string
			want       bool
		}{{"t.a", "1", true}, {"t.a", "large", false}, {"t.*", "x", false}, {"t.closed", "x", false}, {"t.a", "bad", false}, {"t.a", "2", true}} {
			if got := hub.TryPublish(c.name, []byte(c.data)); got != c.want {
				t.Errorf("TryPublish(%q, %q) = %v, want %v", c.name, c.data, got, c.want)
			}
		}
		p.expect(sub, 5*time.Second, "1 2")
		if err := hub.Close(); err != nil {
			t.Fatal(err)
		}
		if hub.TryPublish("t.a", nil) {
			t.Error("TryPublish = true after Close")
		}
	})
}

func TestTryPublish_DoesNotOverrunReader(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		hub, sub := p.Node("sub").Topics(), p.subscribe("t")
		began, data := time.Now(), make([]byte, 1<<19)
		var published uint64
		for published < 100 && hub.TryPublish("t", data) {
			published++
		}
		if took := time.Since(began); published == 0 || published == 100 || took != 0 {
			t.Fatalf("TryPublish has accepted %d messages in %v, want one log at once", published, took)
		}
		for i := range published {
			if m, ok, err := sub.TryNext(); !ok || err != nil || m.Seq != i+1 {
				t.Fatalf("TryNext = message %d, %v, %v, want message %d", m.Seq, ok, err, i+1)
			}
		}
		if m, ok, err := sub.TryNext(); ok || err != nil {
			t.Errorf("TryNext = message %d, %v, %v, want nothing", m.Seq, ok, err)
		}
	})
}

func TestTryNext_SharesPositionWithMessages(t *testing.T) {
	inPair(t, nil, func(t *testing.T, p pair) {
		sub := p.subscribe("t")
		p.publish("t", "1", "2", "3")
		time.Sleep(5 * time.Second)
		if m, ok, err := sub.TryNext(); !ok || err != nil || string(m.Data) != "1" || m.Publisher != "pub" {
			t.Errorf("TryNext = %+v, %v, %v, want the first message", m, ok, err)
		}
		p.expect(sub, time.Second, "2 3")
		sub.Close()
		if _, ok, err := sub.TryNext(); !ok || !errors.Is(err, topic.ErrClosed) {
			t.Errorf("TryNext = %v, %v after Close, want ErrClosed", ok, err)
		}
	})
}
