package programs

import (
	"cmp"
	"context"
	"encoding/json"
	"sync/atomic"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
)

// A window counts the bytes that a program has not acknowledged. One goroutine calls take, and another release.
type window struct {
	used  atomic.Int64
	freed chan struct{} // has room for one
}

// take waits for room, which one frame may then exceed.
func (w *window) take(ctx context.Context, size int) error {
	for w.used.Load() >= admin.ReadAhead {
		select {
		case <-w.freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	w.used.Add(int64(size))
	return nil
}

func (w *window) release(size uint32) {
	w.used.Add(-min(int64(size), w.used.Load()))
	select {
	case w.freed <- struct{}{}:
	default:
	}
}

// startPaced runs an operation of the table that has the flag Paced.
func (c *programConn) startPaced(id uint32, f admin.Func, args any) error {
	w := &window{freed: make(chan struct{}, 1)}
	return c.start(c.ctx, id, func(ctx context.Context, op *operation) (any, error) {
		c.operations.mu.Lock()
		op.window = w
		c.operations.mu.Unlock()
		items, err := f.Call(ctx, args)
		if err != nil {
			return nil, err
		}
		for item := range items.(admin.Stream) {
			if item == nil {
				c.answerJSON(id, struct{}{}, nil)
			} else if err := c.sendPaced(ctx, id, w, item); err != nil {
				return nil, err
			}
		}
		return nil, errStopping
	})
}

func (c *programConn) sendPaced(ctx context.Context, id uint32, w *window, item any) (err error) {
	kind, head, data := frames.Event, []byte(nil), []byte(nil)
	if m, ok := item.(*frames.PublicationBody); ok {
		kind, head, data = frames.Publication, m.AppendHead(make([]byte, 0, 128)), m.Data
	} else if data, err = json.Marshal(item); err != nil {
		return err
	}
	if err := cmp.Or(w.take(ctx, len(head)+len(data)), c.out.WaitForRoom(ctx)); err != nil {
		return err
	}
	c.out.Add(kind, id, head, data)
	return nil
}

// ack ignores an operation that has finished or is not paced.
func (c *programConn) ack(f *frames.Frame) error {
	size, err := frames.ParseAck(f.Body)
	c.operations.mu.Lock()
	defer c.operations.mu.Unlock()
	if op := c.operations.open[f.ID]; op != nil && op.window != nil {
		op.window.release(size)
	}
	return err
}
