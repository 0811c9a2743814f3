package backend

import (
	"context"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

// A ConfigFile is the file from which a node was started.
type ConfigFile interface {
	// ReloadConfig reloads the certificates and applies the file.
	ReloadConfig(ctx context.Context) (admin.Reloaded, error)
	// CompareConfig updates the problem of a file that differs from the running configuration.
	CompareConfig()
}

func (o operations) reload(ctx context.Context, _ none) (admin.Reloaded, error) {
	if o.info.File != nil {
		return o.info.File.ReloadConfig(ctx)
	}
	var hasNewToken bool
	var tokenErr error
	if o.info.ReloadToken != nil {
		hasNewToken, tokenErr = o.info.ReloadToken()
	}
	if o.cluster != nil {
		if err := o.cluster.node.Reload(ctx); err != nil {
			return admin.Reloaded{}, exit.With(err, exit.Config, "")
		}
	}
	if tokenErr != nil {
		return admin.Reloaded{}, tokenErr
	}
	reloaded := "certificates"
	if hasNewToken {
		reloaded += " and the token of the dashboard"
	}
	return admin.Reloaded{}, exit.Errorf(exit.Partly, "restart the node to change its settings",
		"reload: the node was not started with kith up -c FILE, so it reloads only %s", reloaded)
}

// compareConfig lets a command that follows an edit of the file see the problem at once.
func (b *Backend) compareConfig() {
	if b.info.File != nil {
		b.info.File.CompareConfig()
	}
}

// rules returns the access rules if peer is this node, because it does not know those of others.
func (b *Backend) rules(net admin.Network, peer string) (all []admin.Rule) {
	if b.cluster == nil || net == admin.NetOpen || peer == "" {
		return nil
	}
	if ref, err := b.cluster.find(peer); err != nil || ref.ID != b.cluster.node.ID().ID {
		return nil
	}
	for _, r := range b.cluster.node.Rules() {
		all = append(all, admin.Rule(r))
	}
	return all
}
