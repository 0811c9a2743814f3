package files

import (
	"context"
	"crypto/sha256"
	"io/fs"
	"os"
	"time"
)

// timeGrain is the precision of the coarsest time stamps, those of FAT.
const timeGrain = 2 * time.Second

// answer answers a question of the sender. Whatever fails here means that the receiver has nothing; it
// fails again, and is reported, when the entry arrives.
func (r *receiver) answer(ctx context.Context, m message) error {
	if m.Op == opAskUp {
		if len(r.asked) == 0 {
			return errAnswer
		}
		r.asked.pop()
		return nil
	}
	dir, name := r.target.Root, string(m.RawName)
	if len(r.asked) > 0 {
		dir = r.asked.top()
	} else if !r.expects(name) {
		return errUnrequested
	} else {
		name, _ = r.target.entry(name)
	}
	if checkName(name) != nil && (name != Contents || len(r.asked) > 0) {
		dir = nil
	}
	if m.Op == opAskDir {
		return r.askDir(dir, name)
	}
	have := message{Op: opHave}
	if dir != nil {
		have = r.findCopy(ctx, dir, name, m)
	}
	if have.Have > chunkSize { // the sender can hash its file while this side hashes the next
		return r.send(have)
	}
	return r.write(have)
}

func (r *receiver) askDir(parent *os.Root, name string) error {
	if len(r.asked) == maxDepth || !r.recursive {
		return errUnrequested
	}
	var dir *os.Root
	if parent != nil {
		dir, _ = r.guard.openDir(parent, name) // see answer
	}
	r.asked = append(r.asked, dir)
	return nil
}

// findCopy describes what an earlier copy has left of a file: a partial file, or one with the size and the
// time of the source. Only the hash decides whether it is used.
func (r *receiver) findCopy(ctx context.Context, dir *os.Root, name string, source message) message {
	have := message{Op: opHave}
	f, info, err := r.guard.openEntry(dir, partialName(name))
	if err == nil && !isOurs(info) {
		f.Close()
		return have
	} else if err != nil {
		if f, info, err = r.guard.openEntry(dir, name); err != nil {
			return have
		}
		have.Whole = true
	}
	defer f.Close()
	if have.Whole && !mayEqual(info, source) {
		return message{Op: opHave}
	}
	sum := sha256.New()
	if err := hashFile(ctx, sum, f, info.Size(), r.chunk); err != nil {
		return message{Op: opHave}
	}
	have.Have, have.Sum = info.Size(), sum.Sum(nil)
	return have
}

func mayEqual(info fs.FileInfo, source message) bool {
	return info.Size() == source.Size && info.ModTime().Sub(source.Time.time()).Abs() <= timeGrain &&
		info.Mode()&(fs.ModeSetuid|fs.ModeSetgid) == 0 // a copy never keeps these
}
