package tunnel

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// An outcome says whether a service has served a connection. It has if it sends a byte, completes the exchange, or
// keeps the connection for servedAfter. It has not if it resets the connection earlier. There is no outcome if the
// caller resets it first.
type outcome struct {
	once   sync.Once
	report func(error)
}

const (
	// servedAfter lets a service that never answers, such as a log collector, count as working. It exceeds DialTimeout,
	// so a proxy has as much time to give up on its server as the node has.
	servedAfter = 5 * time.Second
	// greetingWait is the time that each silent service adds to a probe. A reset takes one round trip.
	greetingWait = 200 * time.Millisecond
)

// set reports the first result. o may be nil.
func (o *outcome) set(err error) {
	if o != nil {
		o.once.Do(func() { o.report(err) })
	}
}

func joinService(ctx context.Context, caller, service Conn, report func(error)) error {
	o := &outcome{report: report}
	defer time.AfterFunc(servedAfter, func() { o.set(nil) }).Stop()
	return join(ctx, caller, service, o)
}

// AwaitGreeting waits briefly for the first byte of a service, and closes the connection. It fails only if the service
// resets it, because many wait for a request.
func AwaitGreeting(c net.Conn) (greeted bool, err error) {
	defer c.Close()
	if err := c.SetReadDeadline(time.Now().Add(greetingWait)); err != nil {
		return false, err
	}
	n, err := c.Read(make([]byte, 1))
	if n > 0 || err == io.EOF || errors.Is(err, os.ErrDeadlineExceeded) {
		return n > 0, nil
	}
	return false, err
}
