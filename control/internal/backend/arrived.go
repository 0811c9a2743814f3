package backend

import (
	"context"
	"strings"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/arrival"
)

type arrivedArgs struct {
	Peers   string        `json:"peers"`
	Sending bool          `json:"sending"`
	Past    admin.Timeout `json:"past"`
	Timeout admin.Timeout `json:"timeout"`
	// ExceptSends is for programs that learn of their own one-way messages with the operation confirm.
	ExceptSends bool `json:"except_sends"`
}

func (o operations) arrived(ctx context.Context, a arrivedArgs) (none, error) {
	switch {
	case o.cluster == nil:
		return none{}, exit.Errorf(exit.Usage, "", "arrived: this node is not in a cluster")
	case a.Peers == "":
		return none{}, exit.Errorf(exit.Usage, "", "arrived: the peers are missing")
	}
	ctx, cancel := a.Timeout.Context(ctx, admin.DrainTimeout)
	defer cancel()
	peers := strings.Split(a.Peers, "\n")
	since := time.Now().Add(-time.Duration(a.Past))
	switch {
	case a.ExceptSends:
		return none{}, arrival.AwaitExceptSends(ctx, o.cluster.node, peers, a.Sending)
	case a.Sending:
		return none{}, arrival.AwaitSending(ctx, o.cluster.node, peers, since)
	}
	return none{}, arrival.Await(ctx, o.cluster.node, peers, since)
}
