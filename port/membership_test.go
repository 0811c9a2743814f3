package port

import (
	"context"
	"testing"
	"time"

	"kith/internal/access"
	"kith/internal/accesslog"
	"kith/internal/wiring"
	"kith/node"
	"kith/p2p"
)

// A twoMembers is the membership of a Mux in a rig. The other member never leaves, and is never revoked.
type twoMembers struct {
	names  func(*p2p.Peer) string
	rules  access.Table
	server *p2p.Server // set by the rig
	other  *node.Node  // set by the rig
}

// withNames makes m a member of a cluster whose certificates have these names.
func withNames(m *Mux, names func(*p2p.Peer) string) *Mux {
	wiring.Of(m).Join(m, &twoMembers{names: names})
	return m
}

func (c *twoMembers) AccessTable() *access.Table       { return &c.rules }
func (c *twoMembers) CallerName(peer *p2p.Peer) string { return c.names(peer) }
func (*twoMembers) Aliases(*p2p.Peer) access.Aliases   { return access.Aliases{} }
func (*twoMembers) AccessLog() *accesslog.Log          { return nil }
func (*twoMembers) Withheld() string                   { return "" }

func (c *twoMembers) Dial(ctx context.Context, _ *node.Node) (*p2p.Lease, error) {
	return c.server.Dial(ctx, c.other)
}

func (*twoMembers) CountOpening(node.ID, uint16, error) {}

func (c *twoMembers) Retry(id node.ID) { c.server.Retry(id) }

func (*twoMembers) AwaitService(context.Context, time.Time) {}

func (*twoMembers) AwaitRevocation(ctx context.Context, _ *p2p.Peer) { <-ctx.Done() }

func (*twoMembers) AwaitEnd(ctx context.Context, _ *p2p.Peer) error {
	<-ctx.Done()
	return ctx.Err()
}

// A noTable is a membership with a bug.
type noTable struct{ twoMembers }

func (*noTable) AccessTable() *access.Table { return nil }

// A member must never serve without the rules of its cluster.
func TestJoin_NeedsTheTableOfTheCluster(t *testing.T) {
	used := new(Mux)
	handle(t, used, 1, Request, echo)
	defer used.Close()
	for name, tt := range map[string]struct {
		mux     *Mux
		members membership
	}{
		"after the first use": {used, new(twoMembers)},
		"no membership":       {new(Mux), nil},
		"no table":            {new(Mux), new(noTable)},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("Join has returned, want a panic")
				}
			}()
			wiring.Of(tt.mux).Join(tt.mux, tt.members)
		})
	}
}
