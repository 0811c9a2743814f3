package programs

import (
	"context"
	"fmt"
	"sync"
	"time"

	"kith/control/internal/exit"
	"kith/internal/fresh"
	"kith/port"
)

// maxAge returns 0 if the port has none.
func (r *serveArgs) maxAge() (time.Duration, error) {
	if r.MaxAge == nil {
		return 0, nil
	}
	age, err := fresh.AgeOf(*r.MaxAge)
	switch {
	case err != nil:
		return 0, exit.Errorf(exit.Usage, "", "serve port %d: max_age %v: %w", r.Port, *r.MaxAge, err)
	case r.Mode != port.Unreliable:
		return 0, exit.Errorf(exit.Usage, "", "serve port %d: max_age needs mode unreliable, not %v", r.Port, r.Mode)
	}
	return age, nil
}

var _ fresh.Aging = (*portGroup)(nil)

func (g *portGroup) MaxAge() time.Duration { return g.terms.maxAge }

func describeMaxAge(age time.Duration) string {
	if age == 0 {
		return "no maximum age"
	}
	return fmt.Sprintf("the maximum age %v", age)
}

// turnPatience is how long a program may keep a sender waiting while other programs share its port. Otherwise one that
// hangs would soon have the turns of all senders.
const turnPatience = 3 * time.Second

// A programTurn is the turn of a message that a program has. It ends when the program answers, yields or disconnects.
// It is nil if the port has no maximum age.
type programTurn struct {
	turn    fresh.Turn
	unwatch func()
}

// watchTurn prepares the turn of a message. The caller must then call keep or abandon.
func (p *programPort) watchTurn(turn fresh.Turn, isShared bool) *programTurn {
	if turn == nil {
		return nil
	}
	stop := context.AfterFunc(p.conn.ctx, turn.End)
	var patience *time.Timer
	if isShared {
		patience = time.AfterFunc(turnPatience, func() {
			p.overdue.Add(1)
			turn.End()
		})
	}
	return &programTurn{turn, sync.OnceFunc(func() {
		stop()
		if patience != nil && !patience.Stop() {
			p.overdue.Add(-1)
		}
	})}
}

func (t *programTurn) keep() {
	if t != nil {
		t.turn.Keep()
	}
}

// abandon leaves the turn to the caller, because the program has not got the message.
func (t *programTurn) abandon() {
	if t != nil {
		t.unwatch()
	}
}

func (t *programTurn) end() {
	if t != nil {
		t.unwatch()
		t.turn.End()
	}
}

// yield records that the handler of a message has suspended.
func (d *deliveries) yield(id uint32) {
	d.mu.Lock()
	one := d.waiting[id]
	d.mu.Unlock()
	one.turn.end()
	if one.client != nil {
		one.client.suspend()
	}
}
