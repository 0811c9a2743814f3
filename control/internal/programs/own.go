package programs

import (
	"context"
	"hash/maphash"
	"maps"
	"sync"
)

// An OwnService sends the one-way messages of one program to a service, so that a loss is reported to that program.
type OwnService interface {
	Flush(ctx context.Context) error
	// IsEmpty reports whether it has neither a client nor a loss to report, so that a new one can take its place.
	IsEmpty() bool
	// Close does not wait for unconfirmed messages, which are still delivered.
	Close()
}

// OwnServices are those of one program. The zero value is ready to use.
type OwnServices struct {
	mu      sync.Mutex // protects the fields below; taken before the lock of an OwnService
	byName  map[string]*usedService
	seed    maphash.Seed // set with byName
	sweepAt int          // the size of byName at which Use drops the empty ones
}

type usedService struct {
	OwnService
	users int
}

// minServices is how many services a program may use in turn without creating them again.
const minServices = 64

type ownServicesKey struct{}

// ServicesOf returns those of the program whose operation has this context. It is nil for an HTTP request.
func ServicesOf(ctx context.Context) *OwnServices {
	own, _ := ctx.Value(ownServicesKey{}).(*OwnServices)
	return own
}

func (o *OwnServices) addTo(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownServicesKey{}, o)
}

// Use returns the service with a name, which is kept at least until done is called. If there is none, open creates it.
// The seed is the same for each call, so that a new service can continue the order of a dropped one.
func (o *OwnServices) Use(name string, open func(seed maphash.Seed) OwnService) (_ OwnService, done func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byName == nil {
		o.byName, o.seed = make(map[string]*usedService), maphash.MakeSeed()
	}
	s := o.byName[name]
	if s == nil {
		o.sweepLocked()
		s = &usedService{OwnService: open(o.seed)}
		o.byName[name] = s
	}
	s.users++
	return s.OwnService, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		s.users--
	}
}

// sweepLocked drops the unused and empty services whenever their number has doubled, because a program may try any
// number of names.
func (o *OwnServices) sweepLocked() {
	if len(o.byName) < max(o.sweepAt, minServices) {
		return
	}
	maps.DeleteFunc(o.byName, func(_ string, s *usedService) bool { return s.users == 0 && s.IsEmpty() })
	o.sweepAt = 2 * len(o.byName)
}

func (o *OwnServices) list() (all []OwnService) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.byName {
		all = append(all, s.OwnService)
	}
	return all
}

// release is called when all operations of the program have finished.
func (o *OwnServices) release() {
	for _, s := range o.list() {
		s.Close()
	}
}
