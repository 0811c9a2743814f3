package topic

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/node"
)

func TestMachine_LimitOfStreams(t *testing.T) {
	tier.Slow(t)
	m, now := newMachine(false, time.Now()), time.Second
	m.setMembers(nil, now)
	publish := func(name string) error {
		s, err := m.ownStream(name, now)
		if err == nil && m.publish(s, nil, now) != 0 {
			t.Fatal("publish waits")
		}
		return err
	}
	for i := range MaxStreams + 1 {
		if err := publish(fmt.Sprint(i)); errors.Is(err, ErrBusy) != (i == MaxStreams) {
			t.Fatalf("publish on topic %d = %v", i, err)
		}
	}

	sub, _ := m.subscribe("t", now)
	l := m.connect(node.Ref{ID: node.ID{1}}, identity{"peer", true}, now)
	if err := m.handle(l, &record{kind: kindOpen, stream: 7, name: "t"}, now); err != nil {
		t.Fatal(err)
	}
	if d, _ := m.read(sub, now); d.gap == nil || d.gap.Reason != Rejected || l.recvStreams[7].stop != stopDecline {
		t.Errorf("a stream beyond the limit gives %+v, want a gap and a stop", d)
	}

	now += retention + time.Second
	m.tick(now)
	if in := l.replying.Pop(); in.stop != stopForget {
		t.Error("the declined stream is not requested again when there is room")
	}
	if err := publish("0"); err != nil || m.own["0"].epoch == 0 {
		t.Errorf("publish on a forgotten topic = %v, or its new stream has the old epoch", err)
	}
	if len(m.totals) != MaxRoots+1 {
		t.Errorf("there are %d totals, want %d", len(m.totals), MaxRoots+1)
	}
}

func TestMachine_LargestLogShrinksFirst(t *testing.T) {
	m, now := newMachine(false, time.Now()), time.Second
	m.budget = 100_000
	for i := range 500 {
		name := "large"
		if i%50 == 0 {
			name = "small"
		}
		now += 100 * time.Millisecond
		s, _ := m.ownStream(name, now)
		if m.publish(s, make([]byte, 1000), now) != 0 || m.bytes > m.budget {
			t.Fatalf("message %d has waited, or the logs have %d bytes", i, m.bytes)
		}
	}
	if small, large := m.own["small"], m.own["large"]; small.first() != 1 || large.first() == 1 || m.bytes != small.bytes+large.bytes {
		t.Errorf("the logs begin at %d and %d, and have %d and %d of %d bytes", small.first(), large.first(), small.bytes, large.bytes, m.bytes)
	}
	if m.tick(now + retention + time.Second); m.bytes != 0 || m.largeLogs != 0 {
		t.Errorf("%d bytes are left after the retention", m.bytes)
	}
}
