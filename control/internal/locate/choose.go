package locate

import (
	"context"
	"slices"
	"strings"

	"kith/control/internal/admin"
)

// A Preference says which of several nodes of one cluster suits a command best.
type Preference struct {
	// Signer prefers a node that can create invitations.
	Signer bool
	// Avoid prefers any other node to the one with this name, or with an id that begins with it.
	Avoid string
}

// Choose is Find without a name, for a command that any full member can answer. If several nodes run and all are in
// one cluster, it returns the oldest that suits p, or else the oldest, but never a guest. name is that of the node if
// there was such a choice, and otherwise empty.
func Choose(ctx context.Context, p Preference) (_ *admin.Client, name string, _ error) {
	client, err := find(ctx, "", func(all []candidate) []candidate {
		chosen, ok := p.choose(ctx, all)
		if !ok {
			return all
		}
		name = chosen.status.Name
		return []candidate{chosen}
	})
	return client, name, err
}

func (p Preference) choose(ctx context.Context, all []candidate) (chosen candidate, ok bool) {
	byAge := func(a, b candidate) int { return a.status.Started.Compare(b.status.Started) }
	for _, c := range slices.SortedStableFunc(slices.Values(all), byAge) {
		switch {
		case c.err != nil: // its cluster is unknown
			return candidate{}, false
		case !c.represents(ctx, all):
		case p.suits(ctx, c, all):
			return c, true
		case !ok:
			chosen, ok = c, true
		}
	}
	return chosen, ok
}

func (p Preference) suits(ctx context.Context, c candidate, all []candidate) bool {
	peer, _, _ := strings.Cut(p.Avoid, "/") // a generation may follow
	if peer != "" && slices.ContainsFunc(matching(all, peer), func(m candidate) bool { return m.client == c.client }) {
		return false
	}
	if !p.Signer {
		return true
	}
	_, err := admin.Query[admin.Invitations](ctx, c.client, "invitations", nil)
	return err == nil
}

// represents reports whether c is no guest and has all these nodes among its members. The names of their CAs would
// prove nothing, because two clusters can have the same one.
func (c candidate) represents(ctx context.Context, all []candidate) bool {
	doc, err := c.client.Members(ctx)
	if err != nil {
		return false
	}
	members := make(map[string]bool)
	for _, m := range doc.Members {
		if m.Self && len(m.Only) > 0 {
			return false
		}
		members[m.ID] = true
	}
	return !slices.ContainsFunc(all, func(other candidate) bool { return !members[other.status.ID] })
}
