//go:build linux

package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"kith/node"
)

const (
	chatNodes    = 30
	chatMaxPeers = 10
	// settleTime is how long no node may gain or lose a peer before a swarm counts as settled.
	settleTime = 5 * time.Second
)

func chatSites() []site {
	sites := machines(chatNodes)
	for i := range sites {
		sites[i].router = home
		if i < chatNodes/5 {
			sites[i].router = mobile
		}
	}
	return withRelays(sites...)
}

// A chat is a lab in which each node is in one room, and finds the others by its name.
type chat struct {
	*lab
	rooms  int
	relays []*openMember
	nodes  [chatNodes]*openMember
	want   [chatNodes][]string // the messages that each node must have received, including its own
}

func testChat(l *lab, rooms int) {
	c := &chat{lab: l, rooms: rooms, relays: l.startRelays()}
	for i := range c.nodes {
		c.startNode(i)
	}
	c.talk("at the start")
	for i := 0; i < chatNodes; i += 3 {
		c.nodes[i].kill()
		c.startNode(i)
	}
	c.talk("with a third of the nodes replaced")
	c.relays[0].kill()
	c.talk("with one relay left")
	for _, p := range c.links() {
		if p == direct {
			l.result.Direct++
		} else {
			l.result.Relayed++
		}
	}
}

func (c *chat) room(i int) string { return fmt.Sprint("room", i%c.rooms) }

func (c *chat) startNode(i int) {
	config := openConfig{Listen: ":0", Room: c.room(i), MaxPeers: chatMaxPeers}
	c.nodes[i] = c.startOpen(c.members[openRelays+i], c.relays, config)
	c.want[i] = nil
}

// links returns the paths between the running nodes.
func (c *chat) links() map[[2]node.ID]path {
	links := make(map[[2]node.ID]path)
	for i, a := range c.nodes {
		paths := a.state().Paths
		for _, b := range c.nodes[:i] {
			if p, ok := paths[b.id]; ok {
				links[[2]node.ID{a.id, b.id}] = session{Carrier: p.Carrier}.path()
			}
		}
	}
	return links
}

// settle returns the time until the last change, or false if the changes do not stop. Paths may still become direct.
func (c *chat) settle() (time.Duration, bool) {
	start := time.Now()
	last, changed := c.links(), start
	settled := eventually(func() bool {
		if now := c.links(); !maps.EqualFunc(now, last, func(path, path) bool { return true }) {
			last, changed = now, time.Now()
		}
		return time.Since(changed) >= settleTime
	})
	return changed.Sub(start), settled
}

// talk lets each node publish one message, which all nodes in its room and no others must receive once. It does
// nothing after a failure.
func (c *chat) talk(when string) {
	if c.failed() {
		return
	}
	took, settled := c.settle()
	if !settled {
		c.fail("%s: the peers still change after %v", when, patience)
		return
	}
	start := time.Now()
	for i, m := range c.nodes {
		c.publish(i, m.name+" "+when)
	}
	var wrong []string
	delivered := func() bool {
		wrong = c.wrongMessages()
		return wrong == nil
	}
	if !eventually(delivered) {
		c.result.Failures = append(c.result.Failures, wrong...)
		return
	}
	c.result.Notes = append(c.result.Notes, fmt.Sprintf("%s: settled after %.1f s, all %d deliveries to other nodes within %.1f s",
		when, took.Seconds(), chatNodes*(chatNodes/c.rooms-1), time.Since(start).Seconds()))
}

func (c *chat) publish(from int, text string) {
	if err := c.nodes[from].Call("OpenNode.Publish", text, nil); err != nil {
		c.fail("%s: publish: %v", c.nodes[from].name, err)
	}
	for i := range c.nodes {
		if c.room(i) == c.room(from) {
			c.want[i] = append(c.want[i], text)
		}
	}
}

func (c *chat) wrongMessages() (wrong []string) {
	for i, m := range c.nodes {
		got := m.state().Received
		if missing, extra := without(c.want[i], got), without(got, c.want[i]); len(missing)+len(extra) > 0 {
			wrong = append(wrong, fmt.Sprintf("%s: lacks the messages %q, and should not have %q", m.name, missing, extra))
		}
	}
	return wrong
}

// without returns a copy of all from which one occurrence of each of some is removed.
func without(all, some []string) []string {
	rest := slices.Clone(all)
	for _, text := range some {
		if i := slices.Index(rest, text); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
}
