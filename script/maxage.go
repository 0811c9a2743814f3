package script

import (
	"kith/internal/fresh"
	"kith/port"
	"kith/script/internal/js"
)

// withMaxAge returns h with the option maxAge of start_port.
func withMaxAge(h *portHandler, maxAge js.Value) (port.Handler, error) {
	if maxAge.Kind() == js.Undefined {
		return h, nil
	}
	age, err := fresh.AgeOf(maxAge.Float())
	switch {
	case maxAge.Kind() != js.Number || err != nil:
		return nil, badArgument("start_port: maxAge: %s: %v", excerpt(maxAge), fresh.ErrAge)
	case h.mode != port.Unreliable:
		return nil, badArgument("start_port: maxAge needs mode 3 (unreliable), not %d", int(h.mode))
	}
	return port.MaxAge(age, h), nil
}

// renew replaces a message that has become outdated while it waited for the VM. A Handler does not, because the Go
// program may have checked or changed the message before passing it on.
func (c *call) renew() {
	if c.turn != nil && c.handler.instance.node != nil {
		c.m.Data = c.turn.Renew()
	}
}
