//go:build linux

package faults

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
)

func topicScenarios() []scenario {
	without := func(victims ...string) []fault {
		return slices.DeleteFunc(slices.Clone(processFaults), func(f fault) bool {
			return slices.ContainsFunc(victims, func(victim string) bool { return strings.HasPrefix(f.name, victim) })
		})
	}
	// kith sub keeps waiting when a publisher fails, because there may be others.
	return []scenario{
		{"pub", slices.Concat(without("offer"), inputFaults), func(r *round) transfer { return newLines(r).transfer((*lines).pub) }},
		{"sub", slices.Concat(without("offer", "node b"), outputFaults), func(r *round) transfer { return newLines(r).transfer((*lines).sub) }},
	}
}

// lines are messages of a topic. The command runs at node a, and the test is its counterpart at node b.
type lines struct {
	*round
	text     []byte // fits into the log of a topic, so that a slow machine causes no gap
	count    int
	counting string // the socket for kith sub
	runs     int    // each has a topic of its own
}

func newLines(r *round) *lines {
	l := &lines{round: r, counting: r.countingSocket()}
	for line := range slices.Chunk(r.data(min(r.size(), 512<<10)), 500) {
		l.text = append(hex.AppendEncode(l.text, line), '\n')
		l.count++
	}
	return l
}

// transfer offers a port only because each round waits for one.
func (l *lines) transfer(run func(l *lines, topic string) error) transfer {
	return transfer{offer: []string{"serve", strconv.Itoa(servicePort), "--", "cat"}, size: len(l.text), warm: true, run: func() error {
		l.runs++
		return run(l, fmt.Sprint("lines.", l.runs))
	}}
}

func (l *lines) pub(topic string) error {
	b := admin.Open(l.socket("b"))
	defer b.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	var got []byte
	ready, ended := make(chan struct{}), make(chan error, 1)
	l.loops.Go(func() {
		ended <- b.Subscribe(ctx, "", topic, admin.Subscriber{
			Ready: func() { close(ready) },
			Gap:   func(*admin.Publication) bool { return true },
			Message: func(m *frames.PublicationBody) bool {
				got = append(append(got, m.Data...), '\n')
				return len(got) < len(l.text)
			},
		})
	})
	select {
	case <-ready:
	case err := <-ended:
		return err
	}
	failure := l.runCommand(l.socket("a"), l.newInput(l.text, true), nil, "pub", topic, "--resume-timeout=0", "--timeout", openTimeout)
	mayLose := failure != nil || l.trigger.disarm() && l.fault.hitsReceiver // a dead subscriber is not waited for
	if mayLose {
		cancel()
	}
	err := <-ended
	if !bytes.HasPrefix(l.text, got) || !mayLose && len(got) < len(l.text) {
		l.falseSuccess("the subscriber has %s: %v", difference(got, l.text), err)
	}
	return failure
}

func (l *lines) sub(topic string) error {
	a, b := admin.Open(l.socket("a")), admin.Open(l.socket("b"))
	defer a.Close()
	defer b.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	published := make(chan error, 1)
	l.loops.Go(func() {
		err := eventually("the command subscribes", func() error {
			doc, err := a.Topics(ctx, "")
			if ctx.Err() != nil || slices.ContainsFunc(doc.Topics, func(t admin.Topic) bool { return t.Topic == topic }) {
				return nil
			}
			return errors.Join(errors.New("it has no subscription"), err)
		})
		published <- errors.Join(err, b.Publish(ctx, "", topic, l.text, true, maxWait))
	})
	out := l.newOutput(false)
	failure := l.runCommand(l.counting, nil, out, "sub", topic, "--resume-timeout=0", "--raw", "--count", strconv.Itoa(l.count))
	cancel()
	if wrong, err := difference(out.data(), l.text), <-published; failure == nil && wrong != "" {
		l.falseSuccess("the output has %s: %v", wrong, err)
	}
	return failure
}
