package tunnel

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// Pass sends the sockets to a process that calls [Receive], and accepts no connections until during has returned.
// The sockets stay open here, so connections wait in their backlog while neither process accepts them. Calls must
// not overlap.
func (l *Listener) Pass(to *net.UnixConn, during func() error) error {
	defer l.pause()()
	for i, s := range l.sockets {
		if err := sendSocket(to, s, byte(min(1, len(l.sockets)-1-i))); err != nil {
			return fmt.Errorf("pass the listening socket: %w", err)
		}
	}
	return during()
}

func (l *Listener) setDeadline(t time.Time) {
	for _, s := range l.sockets {
		_ = s.SetDeadline(t) // fails only after Close
	}
}

// pause returns when no acceptLoop is in Accept, and keeps them out of it until resume is called.
func (l *Listener) pause() (resume func()) {
	l.pausing.Store(true)
	l.setDeadline(time.Unix(1, 0))
	for range l.sockets {
		l.turns <- struct{}{}
	}
	l.setDeadline(time.Time{})
	l.pausing.Store(false)
	return func() {
		for range l.sockets {
			<-l.turns
		}
	}
}

// Receive returns a Listener for the sockets that another process sends with [Listener.Pass]. report is that of
// [Listen]. The file of a Unix socket remains the other process's.
func Receive(from *net.UnixConn, report func(error)) (*Listener, error) {
	l := &Listener{report: report}
	for more := true; more; {
		s, another, err := receiveSocket(from)
		if err == nil && len(l.sockets) > 0 && s.Addr().Network() != l.Addr().Network() {
			err = errors.Join(errors.New("it has another protocol than the first"), s.Close())
		}
		if err != nil {
			for _, s := range l.sockets {
				s.Close()
			}
			return nil, fmt.Errorf("receive the listening socket: %w", err)
		}
		l.sockets, more = append(l.sockets, s), another
	}
	l.start()
	return l, nil
}
