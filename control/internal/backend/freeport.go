package backend

import (
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/optional"
	"kith/port"
)

// ServeFree implements programs.Backend. An open network has no services, by which callers could find the port.
func (b *Backend) ServeFree(net admin.Network, name string, mode port.Mode, handler port.Handler) (number uint16, stop func(), err error) {
	if b.isOpen(admin.Target{Network: net}) {
		return 0, nil, exit.Errorf(exit.Usage, "", "serve port 0: callers in an open network cannot find a port by its name; choose a number")
	}
	h := &numbered{outliving: outliving{b.ctx, handler}}
	if err := b.cluster.node.Handle(0, name, mode, port.ReuseData(withMaxAgeOf(handler, h))); err != nil {
		return 0, nil, serveError(err, "")
	}
	return h.number, func() { b.cluster.unhandle(h.number) }, nil
}

// A numbered is a handler that records the number of its port.
type numbered struct {
	outliving
	number uint16
}

var _ optional.Numbered = (*numbered)(nil)

func (h *numbered) SetChosenPort(number uint16) { h.number = number }
