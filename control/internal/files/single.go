package files

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
	"unicode/utf8"
)

// Nodes of version 0.1.0 copy one file in each connection, without its permissions and time:
//
//	client                 server
//	opGet or opPut  ───▶
//	Have, Sum       ◀──▶   from the receiver: the size and the hash of its partial file
//	Size, From      ◀──▶   from the sender: From is Have, or 0 if the hash differs. Size-From bytes
//	                       follow, and the SHA-256 of the whole file
//	empty message   ◀──▶   from the receiver: the file has its name

var (
	// ErrOld means that the server runs a version of Kith that cannot do what was asked.
	ErrOld = errors.New("the member runs an older version of Kith")

	errOldEncoding = fmt.Errorf("%w, which only supports names in UTF-8", ErrOld)
	errOldTree     = fmt.Errorf("%w, which cannot copy directories", ErrOld)
	errOldInput    = fmt.Errorf("%w, which cannot receive standard input", ErrOld)

	warnOldReceiver = warning(ErrOld.Error() + ", which keeps neither permissions nor times: other users there may be able to read the copy")
	warnOldSender   = warning(ErrOld.Error() + ", which sends neither permissions nor times, and does not notice if a file changes: only its owner can read a new file")
	warnOldCaller   = warning("the caller runs an older version of Kith, which sends no permissions: only the umask restricts who can read the file")
)

// An oldCopy is the state of a Copy with such a node.
type oldCopy struct {
	warned bool
	done   int // sources
	bytes  int64
	names  ledger // of a download
}

func (c *Copy) attemptOld(ctx context.Context) error {
	if err := c.checkOld(); err != nil {
		return err
	}
	for c.Progress.TotalFiles.Store(int64(len(c.Sources))); c.old.done < len(c.Sources); c.old.done++ {
		source := c.Sources[c.old.done]
		c.Progress.Bytes.Store(c.old.bytes)
		err := c.connected(ctx, func(ctx context.Context, on *side) error {
			if c.began = true; c.Upload {
				return c.put(ctx, on, source)
			}
			return c.get(ctx, on, source)
		})
		switch p, isProblem := errors.AsType[*Problem](err); {
		case err == nil:
			c.Progress.Files.Add(1)
			c.old.bytes = c.Progress.Bytes.Load()
		case isProblem && !errors.Is(err, ErrBusy) && !errors.Is(err, ErrOld):
			c.Progress.Failures.Add(1)
			c.Report(p)
		default:
			return err
		}
	}
	return nil
}

// checkOld rejects a copy that the server cannot do, before any of it is done.
func (c *Copy) checkOld() error {
	if c.Input != nil {
		return errOldInput
	}
	remote := c.Sources
	if c.Upload {
		remote = []string{c.Target}
		for _, path := range c.Sources {
			if info, err := os.Stat(path); err == nil && info.IsDir() {
				return &Problem{Path: path, Err: errOldTree}
			}
			remote = append(remote, filepath.Base(path))
		}
	}
	for _, path := range remote {
		if !utf8.ValidString(path) {
			return &Problem{Path: path, Err: errOldEncoding}
		}
	}
	return nil
}

func (c *Copy) warnOld(text warning) {
	if !c.old.warned {
		c.old.warned = true
		c.Report(&Problem{Path: c.Peer, Err: text, Warning: true})
	}
}

// blame attributes an error to the remote or the local file. An interruption belongs to neither.
func (c *Copy) blame(err error, remote, local string) error {
	_, isProblem := errors.AsType[*Problem](err)
	if err == nil || isProblem || errors.Is(err, ErrInterrupted) {
		return err
	}
	if _, theirs := errors.AsType[RemoteError](err); theirs {
		return &Problem{Path: c.Peer + ":" + remote, Err: err}
	}
	return &Problem{Path: local, Err: err}
}

func (c *Copy) put(ctx context.Context, on *side, source string) error {
	f, _, err := openRegular(localFiles{}, source, os.O_RDONLY)
	if err != nil {
		return c.blame(err, c.Target, source)
	}
	defer f.Close()
	request := message{Op: opPut, Path: c.Target, Name: filepath.Base(source)}
	if c.place == placeInto && c.Target != "" {
		request.Path += "/"
	}
	c.warnOld(warnOldReceiver)
	if err = on.explain(on.send(request)); err == nil {
		err = on.sendSingle(ctx, f)
	}
	return c.blame(err, c.Target, source)
}

func (c *Copy) get(ctx context.Context, on *side, source string) error {
	err := on.explain(on.send(message{Op: opGet, Path: source}))
	if err == nil && c.Output != nil {
		return c.blame(on.receiveSingle(message{}, standardOutput{c.Output}, sha256.New(), nil), source, "standard output")
	} else if err != nil {
		return err
	}
	t, err := c.openTarget()
	if err != nil {
		return err
	}
	defer t.Close()
	name, path := t.entry(SourceName(source))
	if name == Contents {
		return &Problem{Path: c.Peer + ":" + source, Err: errOldTree}
	}
	if err := c.old.names.check(t.Root, name); err != nil {
		return &Problem{Path: path, Err: err}
	}
	err = on.storeSingle(ctx, t, name, path, partialMode)
	if errors.Is(err, RemoteError("it is a folder")) { // such a node sends nothing but this text
		return &Problem{Path: c.Peer + ":" + source, Err: errOldTree}
	} else if err == nil {
		c.warnOld(warnOldSender)
		err = c.old.names.add(t.Root, name)
	}
	return c.blame(err, source, path)
}

func serveGet(ctx context.Context, on *side, root exposedDir, request message) error {
	local, err := localPath(request.Path)
	if err != nil {
		return err
	}
	f, _, err := openRegular(root, local, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	return on.sendSingle(ctx, f)
}

// servePut creates a file with the permissions that such a caller expects, although its source may have fewer.
func (s *Server) servePut(ctx context.Context, on *side, root exposedDir, r *record) error {
	request := r.request
	t, err := s.openTarget(root, request.Path, "", request.Name)
	if err != nil {
		return err
	}
	defer t.Close()
	name, path := t.entry(request.Name)
	r.paths = []string{path}
	_, missing := t.Lstat(name)
	if s.Warn != nil {
		on.report = s.Warn
	}
	if err = on.storeSingle(ctx, t, name, path, 0o666); err == nil && missing != nil && umask&0o044 != 0o044 {
		on.report(&Problem{Path: path, Err: warnOldCaller, Warning: true})
	}
	return err
}

func (s *side) sendSingle(ctx context.Context, f *os.File) error {
	src, err := newSource(f, s.chunk)
	if err != nil {
		return err
	}
	theirs, err := s.read()
	if err != nil {
		return err
	}
	if err := src.skip(ctx, theirs); err != nil {
		return err
	}
	s.progress.TotalBytes.Store(s.progress.Bytes.Add(src.offset) - src.offset + src.info.Size())
	err = s.write(message{Size: src.info.Size(), From: src.offset})
	for err == nil {
		var chunk []byte
		if chunk, err = src.next(ctx); err == nil {
			s.progress.move(len(chunk))
			err = s.writeData(chunk)
		} else if !errors.Is(err, io.EOF) {
			s.conn.Close() // the receiver would take the text of the error for data
		}
	}
	if errors.Is(err, io.EOF) {
		err = cmp.Or(s.writeData(src.sum.Sum(nil)), s.flush())
	}
	if err != nil {
		return s.explain(err)
	}
	_, err = s.read()
	return err
}

// storeSingle receives a file into the target.
func (s *side) storeSingle(ctx context.Context, t *target, name, path string, mode fs.FileMode) error {
	if err := cmp.Or(t.noFile, checkName(name), s.guard.checkWrite(t.Root, name, writing), checkReplaceable(t.Root, name)); err != nil {
		return err
	}
	p, err := openPartial(ctx, t.Root, name)
	if err != nil {
		return err
	}
	defer p.close()
	sum := sha256.New()
	if err := p.resume(ctx, p.info.Size(), sum, s.chunk); err != nil {
		return err
	}
	restart := func() error { return p.resume(ctx, 0, sum, nil) }
	if err = s.receiveSingle(message{Have: p.size, Sum: sum.Sum(nil)}, p, sum, restart); err == nil {
		err = s.commitSingle(t, p.commit(path, mode, time.Time{}))
	}
	if _, isDisk := errors.AsType[*DiskError](err); isDisk || isBadData(err) {
		p.remove()
	}
	if err != nil {
		return err
	}
	return s.send(message{})
}

func (s *side) commitSingle(t *target, c commit) error {
	defer c.close()
	var steps committer
	steps.step(nil, []*commit{&c})
	steps.step([]*commit{&c}, nil)
	if isWarning(c.err) {
		s.note(&Problem{Path: c.path, Err: c.err, Warning: true})
	} else if c.err != nil {
		return c.err
	}
	return t.sync()
}

// receiveSingle calls restart if the sender does not continue with what the receiver has.
func (s *side) receiveSingle(have message, to sink, sum hash.Hash, restart func() error) error {
	if err := s.explain(s.send(have)); err != nil {
		return err
	}
	offer, err := s.read()
	switch {
	case err != nil:
	case offer.From == 0 && have.Have > 0:
		sum.Reset()
		err = restart()
	case offer.From != have.Have:
		err = errAnswer
	}
	if err != nil {
		return err
	}
	s.progress.TotalBytes.Store(s.progress.Bytes.Add(offer.From) - offer.From + offer.Size)
	for left := offer.Size - offer.From; left > 0; left -= chunkSize {
		if err := s.receiveChunk(int(min(left, chunkSize)), false, to, sum); err != nil {
			return err
		}
	}
	theirs := make([]byte, sha256.Size)
	if err := s.readData(theirs); err != nil {
		return err
	} else if !bytes.Equal(theirs, sum.Sum(nil)) {
		return errSum
	}
	return nil
}
