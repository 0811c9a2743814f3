package programs

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// An OwnService sends the one-way messages of one program to a service, so that a loss is reported to that program.
type OwnService interface {
	Send(ctx context.Context, data []byte) error
	TrySend(data []byte) bool
	SendAll(ctx context.Context, data []byte) error
	Flush(ctx context.Context) error
}

// OwnServices are those of one program. The zero value is ready to use.
type OwnServices struct {
	mu       sync.Mutex // protects the fields below
	byName   map[string]OwnService
	releases []func()
}

type ownServicesKey struct{}

// ServicesOf returns those of the program whose operation has this context. It is nil for an HTTP request.
func ServicesOf(ctx context.Context) *OwnServices {
	own, _ := ctx.Value(ownServicesKey{}).(*OwnServices)
	return own
}

func (o *OwnServices) addTo(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownServicesKey{}, o)
}

// Get returns the one with a name, which open creates at the first call. It is released when the program disconnects.
func (o *OwnServices) Get(name string, open func() (s OwnService, release func())) OwnService {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byName == nil {
		o.byName = make(map[string]OwnService)
	}
	if o.byName[name] == nil {
		s, release := open()
		o.byName[name], o.releases = s, append(o.releases, release)
	}
	return o.byName[name]
}

func (o *OwnServices) list() []OwnService {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.byName))
}

// release is called when all operations of the program have finished.
func (o *OwnServices) release() {
	for _, release := range o.releases {
		release()
	}
}
