package cli

import (
	"bytes"
	"cmp"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/control/internal/locate"
	"kith/internal/safetext"
	"kith/topic"
)

type subCmd struct {
	Pattern string `arg:"" help:"A topic. In a cluster, it may end with *: 'orders.*' matches every topic that begins with 'orders.'."`
	Count   uint64 `help:"Exit after this many messages, including lost ones (default: run until Ctrl-C)." placeholder:"N"`
	Raw     bool   `help:"Print only the data of each message, unchanged, and a line break."`
	topicNet
	restartFlag
}

func (subCmd) Help() string {
	return `
Prints a line for each message that is published from now on: the topic, the publisher and the text. Data
that is not one line of printable text is quoted. With -o json, the data is in "text", or in "base64" if it is
not UTF-8.
The messages of each publisher arrive once and in order. If some are missing, for example because the output
was read too slowly or the node has restarted, the command reports the gap and continues, and its exit code
will be 8.

Example:

    kith sub 'orders.*'
    kith sub orders.new --count 1 -o json
    kith sub logs.app --raw > app.log
    kith sub chat --net open
`
}

func (c *subCmd) Validate() error {
	return errors.Join(c.Net.checkSingle(), topic.CheckPattern(c.Pattern))
}

func (c *subCmd) Run(a *app) error {
	if !a.IsTable() {
		a.warnUnused("with -o "+string(a.Format), "raw")
	}
	ready := locate.AnnounceStart(locate.StartService) // kith pub in the same block waits for the subscription
	defer ready()
	client, err := a.find()
	if err != nil {
		return err
	}
	defer client.Close()
	s := &subscription{subCmd: c, app: a, left: c.Count, printer: *a.Printer}
	s.printer.Out = &s.lines
	err = interruptible(a.ctx, func() error { return s.run(client, ready) })
	if n := s.gaps.Load(); n > 0 && (err == nil || a.ctx.Err() != nil) {
		return exit.Errorf(exit.Partly, "kith topics shows the losses", "the output is incomplete: it has %s", plural(int(n), "gap"))
	}
	return err
}

// A subscription is the state of kith sub, which outlasts its node.
type subscription struct {
	*subCmd
	app  *app
	gaps atomic.Int64
	left uint64 // of Count

	printer output.Printer // writes to lines
	lines   bytes.Buffer   // whole ones, which wait for flush
	failed  error          // of the output
}

func (s *subscription) run(client *admin.Client, ready func()) error {
	status, err := client.Status(s.app.ctx)
	if err != nil {
		return err
	}
	ctx, to := s.app.ctx, admin.Subscriber{Ready: ready, Message: s.message, Gap: s.gap, Idle: s.flush}
	for started := status.Started; ; {
		err := client.Subscribe(ctx, s.Net.network(), s.Pattern, to)
		if !s.flush() || ctx.Err() != nil || !s.resumes(err) {
			return cmp.Or(ctx.Err(), s.failed, err)
		}
		s.gaps.Add(1)
		if started, err = s.awaitRestart(s.app, client, started); err != nil {
			return err
		}
		to.Ready = func() { s.printGap(s.restartGap()) } // not earlier, because a reader may reload its state after a gap
	}
}

// flush reports whether the output still works. It is called whenever the command would wait for the node, so a single
// message appears at once, and the buffer holds little more than one read.
func (s *subscription) flush() bool {
	if s.failed == nil {
		_, s.failed = s.lines.WriteTo(s.app.Out)
	}
	return s.failed == nil
}

// count reports whether more messages are wanted after n further ones.
func (s *subscription) count(n uint64) bool {
	s.left -= min(n, s.left)
	return s.failed == nil && (s.Count == 0 || s.left > 0)
}

func (s *subscription) message(m *frames.PublicationBody) bool {
	switch {
	case !s.printer.IsTable():
		s.print(admin.NewPublication(m), nil)
	case s.Raw:
		s.lines.Write(m.Data)
		s.lines.WriteByte('\n')
	default:
		s.print(nil, func() string {
			return printable(m.Topic) + " " + printable(m.Publisher) + " " + printable(string(m.Data))
		})
	}
	return s.count(1)
}

func (s *subscription) print(doc any, line func() string) {
	s.failed = cmp.Or(s.failed, s.printer.Line(doc, line))
}

func (s *subscription) gap(p *admin.Publication) bool {
	s.gaps.Add(1)
	s.printGap(p)
	return s.count(p.Gap.Count)
}

func (s *subscription) printGap(p *admin.Publication) {
	if !s.printer.IsTable() {
		s.print(p, nil)
	} else if s.flush() { // the warning follows the earlier messages
		s.printer.Note("kith: warning: %s", safetext.Line(p.Gap.Message, 1000))
	}
}

func (c *subCmd) restartGap() *admin.Publication {
	text := "may have missed messages of " + c.Pattern + ": the node has restarted"
	return &admin.Publication{Schema: admin.Schema, Topic: c.Pattern, Gap: &admin.Gap{Reason: topic.Unreachable.String(), Message: text}}
}

// printable quotes a text unless a terminal shows all of it in one line.
func printable(text string) string {
	rest := text[safetext.PlainPrefix(text):]
	if utf8.ValidString(rest) && !strings.ContainsFunc(rest, func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) }) {
		return text
	}
	return strconv.Quote(text)
}
