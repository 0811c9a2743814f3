package programs

import (
	"time"

	"kith/control/internal/admin"
	"kith/internal/safetext"
)

// CountWith implements optional.Forwarder.
func (g *portGroup) CountWith(count func(took time.Duration, err error)) bool {
	g.count.Store(&count)
	return true
}

// noteResult counts the answer to a message without a reply. It logs an error, because the sender does not learn of it.
func (d *delivery) noteResult(took time.Duration, failure error) {
	if failure == admin.ErrDetached { // the program may have handled it
		return
	}
	if count := d.group.count.Load(); count != nil {
		(*count)(took, failure)
	}
	if failure == nil {
		return
	}
	p := d.port
	p.failed++
	if p.failed&(p.failed-1) == 0 { // at 1, 2, 4, …, because peers can cause any number
		p.conn.server.log().Info("a program has failed to handle a message",
			"port", p.number, "err", safetext.Line(failure.Error(), admin.MaxErrorText), "failed", p.failed)
	}
}
