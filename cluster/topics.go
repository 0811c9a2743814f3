package cluster

import (
	"context"

	"kith/topic"
)

// Topics returns the hub for publish and subscribe, before Start or later. To change its limits or to
// set Validate, set its fields before the first Publish or Subscribe. Close of the Node closes it.
func (n *Node) Topics() *topic.Hub { return new(topic.Hub) }

// flushTopics waits until the subscribers have acknowledged what this node has published.
func (n *Node) flushTopics(ctx context.Context) error { return nil }
