package admin

import "sync"

// A portRoom lets kith serve and kith expose open only ports that the node can announce. Programs that use frames
// may open more, like Go programs, and the node then reports a problem. The zero value is ready to use.
type portRoom struct {
	mu sync.Mutex // keeps two commands from taking the last place
}

// open calls f, which opens the port, if there is room for it.
func (r *portRoom) open(b Backend, net Network, number uint16, name string, f func() (func(), error)) (stop func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := b.CheckRoom(net, number, name); err != nil {
		return nil, err
	}
	return f()
}
