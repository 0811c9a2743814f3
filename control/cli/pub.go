package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/internal/deadline"
	"kith/topic"
)

// topicNet is the flag --net of the commands that use one topic.
type topicNet struct {
	Net netFlag `help:"The network: cluster or open (default: the cluster, if any)." placeholder:"NETWORK"`
}

type pubCmd struct {
	Topic   string  `arg:"" help:"The topic, such as orders.new."`
	Message *string `arg:"" optional:"" help:"The message, or - for all of standard input (default: one message for each line of standard input)."`
	topicNet
	Timeout time.Duration `default:"30s" help:"Time limit for the confirmations after the last message." placeholder:"DURATION"`
	restartFlag
}

func (pubCmd) Help() string {
	return `
Publishes a message to all subscribers of a topic, or each line of standard input without its LF or CRLF.
A message has at most 1 MiB. The command prints nothing, and waits until the nodes of all subscribers have
confirmed the messages. If some have not, or were declared dead meanwhile, it names them, and the exit code
is 8. In a cluster, the command succeeds even if the topic has no subscribers, or if one was already dead or reads
so slowly that it misses messages. It fails if this node is cut off from all other members.
In an open network, it succeeds when at least one subscribing peer has confirmed.
If the node restarts while the command reads lines, it continues, and its exit code will be 8.

` + literalHelp + `

Example:

    kith pub orders.new pizza
    tail -f app.log | kith pub logs.app
    kith pub photos - <photo.jpg
    kith pub chat -- "$text"
    kith pub chat hello --net open
`
}

func (c *pubCmd) Validate() error {
	return errors.Join(c.Net.checkSingle(), topic.CheckTopic(c.Topic))
}

func (c *pubCmd) Run(a *app, client *admin.Client) error {
	if c.Message != nil {
		a.warnUnused("with a message as an argument", "resume-timeout")
	}
	before, err := client.Status(a.ctx)
	if err != nil {
		return err
	}
	if err := c.awaitSubscribers(a, client); err != nil {
		return err
	}
	if err := c.publish(a, client, before.Started); err != nil {
		return err
	}
	if err := client.Flush(a.ctx, c.Net.network(), c.Topic, c.Timeout); err != nil {
		return err
	}
	after, err := client.Status(a.ctx)
	if err == nil && !after.Started.Equal(before.Started) { // a node can flush only its own messages
		return exit.Errorf(exit.Partly, "", "the node has restarted meanwhile, so the messages before that may be lost")
	}
	return err
}

// awaitSubscribers lets kith sub & kith pub work without a sleep. Without it, 7 of 30 such messages were published
// before the subscriber had announced its start. A topic that is in use causes no delay.
func (c *pubCmd) awaitSubscribers(a *app, client *admin.Client) error {
	doc, err := client.Topic(a.ctx, c.Net.network(), c.Topic)
	inUse := func(t admin.Topic) bool {
		return t.Topic == c.Topic && t.Published > 0 && t.Subscribers+t.Subscriptions > 0
	}
	if err == nil && !slices.ContainsFunc(doc.Topics, inUse) {
		deadline.Sleep(a.ctx, announceTime)
		locate.AwaitStart(a.ctx, locate.StartService)
	}
	return err
}

func (c *pubCmd) publish(a *app, client *admin.Client, started time.Time) (err error) {
	publish := func(data []byte) error {
		return client.Publish(a.ctx, c.Net.network(), c.Topic, data, c.Message == nil, c.Timeout)
	}
	var data []byte
	if c.Message != nil {
		if data, err = readMessage(a, *c.Message, topic.MaxMessage); err != nil {
			return err
		}
	}
	// Without a message this publishes no line, but finds problems before the input is consumed.
	if err := publish(data); err != nil || c.Message != nil {
		return err
	}
	resuming := c.resuming(a, client, started, publish)
	return interruptible(a.ctx, func() error { return publishLines(a.input(a.stdin), resuming) })
}

// resuming makes publish wait for a node that has stopped. It never repeats lines that may have been published.
func (c *pubCmd) resuming(a *app, client *admin.Client, started time.Time, publish func([]byte) error) func([]byte) error {
	return func(lines []byte) error {
		for {
			err := publish(lines)
			if !c.resumes(err) {
				return err
			}
			repeat := admin.NotPublished(err)
			if started, err = c.awaitRestart(a, client, started); err != nil {
				return err
			}
			a.Note("kith: warning: the node has restarted, so the last lines before that may be lost")
			if !repeat {
				return nil
			}
		}
	}
}

// publishLines passes the lines of in to publish: at once, and together with those that have already arrived. publish
// must not keep them.
func publishLines(in io.Reader, publish func(lines []byte) error) error {
	r := bufio.NewReaderSize(in, topic.MaxMessage+len("\r\n"))
	for done := 0; ; {
		lines, end := readLines(r)
		if len(lines) > 0 {
			if err := publish(lines); err != nil {
				return afterLines(done, err)
			}
			done += bytes.Count(lines, []byte("\n"))
		}
		if end == io.EOF {
			return nil
		} else if end != nil {
			return afterLines(done, end)
		}
	}
}

func afterLines(published int, err error) error {
	if published == 0 {
		return err
	}
	return fmt.Errorf("after %s: %w", plural(published, "published line"), err)
}

// readLines waits for one line, and returns it with the complete ones that follow it in the buffer, until the next call.
// A line that an error has cut short is not returned.
func readLines(r *bufio.Reader) (lines []byte, end error) {
	for searched := 0; bytes.IndexByte(lines[searched:], '\n') < 0 && end == nil; {
		searched = len(lines)
		_, end = r.Peek(searched + 1)
		lines, _ = r.Peek(r.Buffered()) // never fails: the bytes are in the buffer
	}
	first := lines
	if end == nil {
		first, lines = lines[:bytes.IndexByte(lines, '\n')+1], lines[:bytes.LastIndexByte(lines, '\n')+1]
	}
	switch {
	case len(admin.TrimLine(first)) > topic.MaxMessage: // also if the buffer is full; such a line leaves no room for others
		return nil, exit.Errorf(exit.Refused, "split the data into several messages",
			"a line of standard input is too large: the limit is %d bytes", topic.MaxMessage)
	case end != nil && end != io.EOF:
		return nil, fmt.Errorf("standard input: %w", end)
	}
	_, _ = r.Discard(len(lines)) // never fails either
	return lines, end
}
