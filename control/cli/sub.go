package cli

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/safetext"
	"kith/topic"
)

type subCmd struct {
	Pattern string `arg:"" help:"A topic, or in a cluster the beginning of topics and *, such as 'orders.*'."`
	Count   uint64 `help:"Exit after this many messages, including lost ones (default: run until Ctrl-C)." placeholder:"N"`
	Raw     bool   `help:"Print only the data of each message, unchanged, and a line break."`
	topicNet
}

func (subCmd) Help() string {
	return `
Prints a line for each message that is published from now on: the topic, the publisher and the text. Data
that is not one line of printable text is quoted. With -o json, it is in "text", or in "base64" if it is
not UTF-8.
The messages of each publisher arrive once and in order. If some are missing, for example because the output
was read too slowly, the command reports the gap and continues, and its exit code will be 8.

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
	ready := admin.AnnounceStart(admin.StartService) // kith pub in the same block waits for the subscription
	defer ready()
	client, err := a.find()
	if err != nil {
		return err
	}
	defer client.Close()
	var gaps atomic.Int64
	err = interruptible(a.ctx, func() error {
		var failed error
		left := c.Count
		err := client.Subscribe(a.ctx, c.Net.network(), c.Pattern, ready, func(p *admin.Publication) bool {
			n := uint64(1)
			if p.Gap != nil {
				n = p.Gap.Count
				gaps.Add(1)
			}
			left -= min(n, left)
			failed = c.print(a, p)
			return failed == nil && (c.Count == 0 || left > 0)
		})
		return cmp.Or(err, failed)
	})
	if n := gaps.Load(); n > 0 && (err == nil || a.ctx.Err() != nil) {
		return exit.Errorf(exit.Partly, "kith topics shows the losses", "the output is incomplete: it has %s", plural(int(n), "gap"))
	}
	return err
}

func (c *subCmd) print(a *app, p *admin.Publication) error {
	switch {
	case a.IsTable() && p.Gap != nil:
		a.Note("kith: warning: %s", safetext.Line(p.Gap.Message, 1000))
		return nil
	case a.IsTable() && c.Raw:
		_, err := a.stdout.Write(append(p.Data(), '\n'))
		return err
	}
	return a.Line(p, func() string {
		return printable(p.Topic) + " " + printable(p.Publisher) + " " + printable(string(p.Data()))
	})
}

// printable quotes a text unless a terminal shows all of it in one line.
func printable(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) }) {
		return text
	}
	return strconv.Quote(text)
}
