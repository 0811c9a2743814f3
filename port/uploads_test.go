package port

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

// An uploadRig queues requests on a link, and writes them one fragment at a time.
type uploadRig struct {
	link     *link
	data     []byte
	requests []*outMessage
}

func newUploadRig() *uploadRig {
	r, _ := newRoundWriter()
	return &uploadRig{link: r.link, data: make([]byte, 4<<20)}
}

// add opens streams with some requests each, and returns the last request.
func (r *uploadRig) add(streams, each, size int) (last *outMessage) {
	for range streams {
		q := &sendQueue{credit: 1 << 30}
		for range each {
			last = &outMessage{kind: kindRequest, data: r.data[:size]}
			r.requests = append(r.requests, last)
			r.link.enqueue(q, last)
		}
	}
	return last
}

// writeUntil returns the bytes that were written until o was complete, and the most that the peer had to reserve.
func (r *uploadRig) writeUntil(t *testing.T, o *outMessage) (written, reserved int) {
	t.Helper()
	r.link.fill(func(code uint64, _, body []byte) bool {
		if o.done {
			return false
		}
		written += len(body)
		if kind(code) == kindRequestFirst {
			reserved = max(reserved, r.reserved())
		}
		return true
	})
	if !o.done {
		t.Fatalf("the request is stuck after %d bytes", o.sent)
	}
	return written, reserved
}

func (r *uploadRig) reserved() (n int) {
	for _, o := range r.requests {
		if o.begun {
			n += len(o.data)
		}
	}
	return n
}

func TestUploads_ManyStreamsReserveLittle(t *testing.T) {
	for _, each := range []int{1, 4} {
		r := newUploadRig()
		if _, reserved := r.writeUntil(t, r.add(60, each, 1<<20)); reserved > maxUploadBytes {
			t.Errorf("with %d requests on each stream, the peer reserves %d bytes, want at most %d", each, reserved, maxUploadBytes)
		}
	}
}

// A request takes no longer than if all streams took turns.
func TestUploads_DelayNoOtherStream(t *testing.T) {
	for name, test := range map[string]struct{ streams, each, size, own int }{
		"one busy stream":   {1, 100, 1 << 20, 1 << 20},
		"many busy streams": {20, 10, 1 << 20, 1 << 20},
		"larger requests":   {60, 1, 4 << 20, 100 << 10},
		"smaller requests":  {20, 20, 1 << 20, 4 << 20},
	} {
		r := newUploadRig()
		r.add(test.streams, test.each, test.size)
		written, _ := r.writeUntil(t, r.add(1, 1, test.own))
		if most := (test.streams + 1) * test.own * 5 / 4; written > most {
			t.Errorf("beside %s, the request is complete after %d bytes, want at most %d", name, written, most)
		}
	}
}

func TestUploads_CancelledRequestsFreeTheirPlaces(t *testing.T) {
	r := newUploadRig()
	r.add(20, 2, 1<<20)
	cancelled := r.requests
	last := r.add(1, 1, 1<<20)
	r.writeUntil(t, cancelled[0])
	for _, o := range slices.Backward(cancelled) {
		r.link.withdraw(o)
	}
	r.writeUntil(t, last)
	if c := r.link.uploads.classOf(1 << 20); c.places != 0 || c.bytes != 0 || r.link.uploads.waiting != 0 {
		t.Errorf("%+v remains, and %d streams wait", *c, r.link.uploads.waiting)
	}
}

// The requests of one Client wait for each other instead of a place, and can still go to another provider.
func TestUploads_DrainCompletesThoseThatWait(t *testing.T) {
	for name, tt := range map[string]struct{ clients, each, bandwidth, want int }{
		"a Client for each":     {30, 1, 10 << 20, 30},
		"for longer than 10 s":  {30, 1, 1 << 20, 30},
		"two for each Client":   {12, 2, 10 << 20, 24},
		"one Client for all 30": {1, 30, 10 << 20, maxInterleaved},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, &p2ptest.Network{Delay: time.Millisecond, Bandwidth: tt.bandwidth}, new(Mux), new(Mux))
			handle(t, r.b, 1, Request, func(context.Context, *Message) ([]byte, error) { return nil, nil })
			var clients []*Client
			for range tt.clients {
				clients = append(clients, r.connect(t, 1))
			}
			var calls sync.WaitGroup
			var answered atomic.Int32
			data := make([]byte, 1<<20)
			for _, c := range slices.Repeat(clients, tt.each) {
				calls.Go(func() {
					if _, err := c.Request(t.Context(), data); err == nil {
						answered.Add(1)
					} else if !errors.Is(err, ErrDraining) {
						t.Errorf("%s: Request = %v, want nil or ErrDraining", name, err)
					}
				})
			}
			time.Sleep(500 * time.Millisecond)
			err := errors.Join(r.b.Drain(t.Context()), r.srvB.Close())
			calls.Wait()
			if got := int(answered.Load()); err != nil || got != tt.want {
				t.Errorf("%s: Drain = %v with %d replies, want %d", name, err, got, tt.want)
			}
		})
	}
}
