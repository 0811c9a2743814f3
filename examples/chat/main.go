// Command chat is a chat with rooms in an open network. It publishes each line of its input, and prints
// those of all nodes in its rooms.
//
//	go run kith/examples/chat -relays enode://…    finds the others through the line of kith relay
//	go run kith/examples/chat [enode://…]          without a relay: prints its URL, and dials these nodes
//
// It begins in the room lobby. "/join NAME" enters another one and writes there, and "/leave NAME" leaves one.
// A room is a topic, which carries the lines, and a swarm, which connects its subscribers. A line is signed by
// its author, and every node that knows the name of the room can read it.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/topic"
)

// prefix separates the rooms from the topics and swarms of other applications.
const prefix = "chat."

func main() {
	listen := flag.String("listen", ":0", "the `address` at which other nodes can join")
	relays := flag.String("relays", "", "the `lines` that kith relay has printed, separated by spaces")
	flag.Parse()
	if err := run(*listen, strings.Fields(*relays), flag.Args()); err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "chat:", err)
		os.Exit(1)
	}
}

func run(listen string, relays, peers []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := start(listen, relays, peers, os.Stdout)
	if err != nil {
		return err
	}
	if c.network == nil {
		fmt.Println("others can join through", c.server.Self())
	}
	ctx, end := context.WithCancelCause(ctx)
	go func() { end(c.send(ctx, os.Stdin, os.Stderr)) }() // reading the input cannot be cancelled
	<-ctx.Done()
	if err := c.close(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// A chat is one node.
type chat struct {
	hub     *topic.Hub
	server  *p2p.Server
	network *mesh.Network // nil without relays
	rooms   map[string]*topic.Subscription
	current string      // the room that gets the input
	screen  *log.Logger // several rooms write to it at once
	readers sync.WaitGroup
}

// start starts a node in the lobby.
func start(listen string, relays, peers []string, out io.Writer) (*chat, error) {
	key, err := crypto.GenerateKey()
	if err != nil {
		return nil, err
	}
	c := &chat{rooms: make(map[string]*topic.Subscription), screen: log.New(out, "", 0)}
	c.hub = &topic.Hub{PrivateKey: key, MaxMessage: 1000, Validate: printable}
	c.server = &p2p.Server{PrivateKey: key, ListenAddr: listen, Protocols: []p2p.Protocol{c.hub.Protocol()}}
	c.server.StaticNodes, err = parse(peers)
	if err != nil {
		return nil, err
	}
	if len(relays) > 0 {
		c.network = new(mesh.Network)
		c.network.Relays, err = parse(relays)
		if err != nil {
			return nil, err
		}
		c.server.Mesh = c.network
	}
	if err := c.server.Start(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	if err := c.join("lobby"); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func parse(urls []string) (nodes []*node.Node, err error) {
	for _, url := range urls {
		n, err := node.Parse(url)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

func (c *chat) join(room string) error {
	if c.rooms[room] == nil {
		sub, err := c.hub.Subscribe(prefix + room)
		if err != nil {
			return err
		}
		if c.network != nil {
			if err := c.network.Join(prefix + room); err != nil {
				return errors.Join(err, sub.Close())
			}
		}
		c.rooms[room] = sub
		c.readers.Go(func() { c.print(room, sub) })
	}
	c.current = room
	return nil
}

func (c *chat) leave(room string) error {
	sub := c.rooms[room]
	if sub == nil {
		return fmt.Errorf("you are not in the room %q", room)
	}
	delete(c.rooms, room)
	if c.network == nil {
		return sub.Close()
	}
	return errors.Join(sub.Close(), c.network.Leave(prefix+room))
}

// printable rejects messages that could control a terminal. They are neither shown nor forwarded.
func printable(m topic.Message) error {
	if !utf8.Valid(m.Data) || strings.ContainsFunc(string(m.Data), func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return errors.New("the text has control characters")
	}
	return nil
}

// send handles the lines of in, and reports those that fail to warnings.
func (c *chat) send(ctx context.Context, in io.Reader, warnings io.Writer) error {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		if err := c.handle(ctx, lines.Text()); err != nil {
			fmt.Fprintln(warnings, "not sent:", err)
		}
	}
	return lines.Err()
}

func (c *chat) handle(ctx context.Context, line string) error {
	switch command, room, _ := strings.Cut(line, " "); {
	case command == "/join":
		return c.join(room)
	case command == "/leave":
		return c.leave(room)
	case c.rooms[c.current] == nil:
		return errors.New("choose a room with /join NAME")
	}
	return c.hub.Publish(ctx, prefix+c.current, []byte(line))
}

// print shows the lines of a room until its subscription is closed.
func (c *chat) print(room string, sub *topic.Subscription) {
	for m, err := range sub.Messages(context.Background()) {
		if gap, ok := errors.AsType[*topic.GapError](err); ok {
			c.screen.Printf("[%s] (lines of %.8s are missing here)", room, gap.Publisher)
		} else if err == nil {
			c.screen.Printf("[%s] %.8s: %s", room, m.Publisher, m.Data)
		} else if !errors.Is(err, topic.ErrClosed) {
			c.screen.Printf("[%s] (%v)", room, err)
		}
	}
}

// close closes the hub first, because it needs the server to send the last lines.
func (c *chat) close() error {
	defer c.readers.Wait()
	return errors.Join(c.hub.Close(), c.server.Close())
}
