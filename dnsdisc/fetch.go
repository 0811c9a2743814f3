package dnsdisc

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"kith/internal/deadline"
)

// MaxFetch limits the entries that Fetch reads, because a hostile list can be endless.
const MaxFetch = 100_000

const parallelLookups = 16

// ErrTooLarge means that a list has more than 100000 entries.
var ErrTooLarge = errors.New("too many entries")

// Fetch downloads the whole list at a URL, but not the lists to which it links. It does not need
// Start, and uses only the fields Resolver and Rate. If progress is not nil, Fetch calls it with
// the numbers of entries that it has read and that it knows of.
//
// If the root cannot be read, the error wraps ErrNoRoot, ErrSignature or ErrBadEntry, or comes from
// the Resolver. With ErrMissing, ErrTooLarge or the end of ctx, Fetch also returns the entries that
// it has read.
func (d *Discovery) Fetch(ctx context.Context, url string, progress func(done, known int)) (Zone, error) {
	u, err := ParseURL(url)
	if err != nil {
		return nil, err
	}
	f := &fetch{client: d.newClient(), list: &list{url: u}, zone: make(Zone), seen: make(map[hash]bool), progress: progress}
	if err := f.run(ctx); err != nil {
		return f.zone, fmt.Errorf("dnsdisc: fetch %s: %w", u.Domain, err)
	}
	return f.zone, nil
}

// A fetch is the state of one call of Fetch.
type fetch struct {
	client   *client
	list     *list
	zone     Zone
	seen     map[hash]bool
	pending  []query
	failed   []query
	err      error // of the last failed query
	progress func(done, known int)
}

func (f *fetch) run(ctx context.Context) error {
	texts, _, err := f.client.lookup(ctx, query{list: f.list}.name())
	r, err := findRoot(&f.list.url, texts, err)
	if err != nil {
		return err
	}
	f.zone[rootName] = r.String()
	f.add(true, r.links)
	f.add(false, r.nodes)
	for try := 1; len(f.pending) > 0; try++ {
		if err := f.lookupPending(ctx); err != nil {
			return err
		}
		if len(f.failed) > 0 && try == maxTries {
			return fmt.Errorf("%d of %d entries: %w: %w", len(f.failed), len(f.seen), ErrMissing, f.err)
		}
		f.pending, f.failed = f.failed, nil
		if len(f.pending) > 0 {
			deadline.Sleep(ctx, backOff(try))
		}
	}
	return nil
}

func (f *fetch) add(links bool, hashes ...hash) {
	for _, h := range hashes {
		if !f.seen[h] {
			f.seen[h] = true
			f.pending = append(f.pending, query{f.list, h, links})
		}
	}
}

func (f *fetch) lookupPending(ctx context.Context) error {
	for len(f.pending) > 0 {
		batch := f.pending[:min(len(f.pending), parallelLookups)]
		f.pending = f.pending[len(batch):]
		f.lookup(ctx, batch)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case len(f.seen) > MaxFetch:
			return ErrTooLarge
		case f.progress != nil:
			f.progress(len(f.zone)-1, len(f.seen))
		}
	}
	return nil
}

func (f *fetch) lookup(ctx context.Context, batch []query) {
	var lookups sync.WaitGroup
	texts, errs := make([][]string, len(batch)), make([]error, len(batch))
	for i, q := range batch {
		f.client.wait(ctx)
		lookups.Go(func() { texts[i], _, errs[i] = f.client.lookup(ctx, q.name()) })
	}
	lookups.Wait()
	for i, q := range batch {
		text, e, err := findEntry(q.hash, texts[i], errs[i])
		if err == nil {
			err = e.checkPlace(q.links)
		}
		if err != nil {
			f.failed, f.err = append(f.failed, q), err
			continue
		}
		f.zone[q.hash.label()] = text
		f.add(q.links, e.children...)
	}
}
