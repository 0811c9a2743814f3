package cluster_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/p2p"
)

// lastWords is a custom protocol in which n0 writes some messages once the test lets it, and n1 counts them.
type lastWords struct {
	messages       int
	returns        bool // otherwise the sender's Run waits for the end of the session
	begin, written chan struct{}
	arrived        atomic.Int64
}

func (w *lastWords) configure(n *cluster.Node, i int) {
	if i == 0 {
		w.begin, w.written = make(chan struct{}), make(chan struct{})
	}
	n.Protocols = []p2p.Protocol{{Name: "words", Version: 1, Length: 1, Everyone: true, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		if i == 0 {
			if err := w.write(p, rw); err != nil || w.returns {
				return err
			}
		}
		for {
			if _, err := rw.ReadMsg(); err != nil {
				return err
			}
			w.arrived.Add(1)
		}
	}}}
}

func (w *lastWords) write(p *p2p.Peer, rw p2p.MsgReadWriter) error {
	select {
	case <-w.begin:
	case <-p.Session().Done():
		return nil
	}
	defer close(w.written)
	for range w.messages {
		if err := p2p.Send(rw, 0, make([]byte, 1000)); err != nil {
			return err
		}
	}
	return nil
}

func TestStop_DeliversCustomMessagesOrFails(t *testing.T) {
	fast := func(*simCluster) {}
	slow := func(c *simCluster) { c.net.AddLink(50, time.Second, c.all[0].m) }
	silent := func(c *simCluster) { c.all[1].m.Crash() }
	for _, tt := range []struct {
		name     string
		link     func(*simCluster)
		messages int
		want     error
	}{
		{"a fast link", fast, 50, nil},
		{"a slow link", slow, 50, p2p.ErrUnconfirmed},
		{"a silent member", silent, 50, p2p.ErrUnconfirmed},
		{"a silent member without messages", silent, 0, nil},
	} {
		for _, way := range []struct{ shutdown, returns bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprintf("%s %+v", tt.name, way), func(t *testing.T) {
				w := &lastWords{messages: tt.messages, returns: way.returns}
				withSimCluster(t, 1, 2, w.configure, func(t *testing.T, c *simCluster) {
					time.Sleep(time.Minute)
					tt.link(c)
					close(w.begin)
					<-w.written
					began, stop := time.Now(), c.all[0].Close
					if way.shutdown {
						stop = func() error { return c.all[0].Shutdown(t.Context()) }
					}
					err := stop()
					took := time.Since(began)
					time.Sleep(time.Minute)
					if !errors.Is(err, tt.want) || took > 3*time.Second {
						t.Errorf("the stop returns %v after %v, want %v within 3s", err, took, tt.want)
					}
					if got := int(w.arrived.Load()); err == nil && got != tt.messages {
						t.Errorf("%d of %d messages have arrived after a stop without an error", got, tt.messages)
					}
				})
			})
		}
	}
}
