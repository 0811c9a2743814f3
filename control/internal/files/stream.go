package files

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	// streamName is the name of standard input in a copy.
	streamName = "-"
	// streamMode is that of a new file from a pipe, whose data no other user could read before.
	streamMode = 0o600
)

// sendInput sends standard input as one file.
func (c *Copy) sendInput(ctx context.Context, on *side) error {
	s := &sender{side: on}
	return s.run(ctx, func(ctx context.Context) error {
		var err error
		if f, size := redirected(c.Input); f != nil {
			s.progress.setTotal(1, size)
			err = s.sendFile(ctx, entry{name: streamName}, f, message{})
		} else {
			s.progress.setTotal(1, 0)
			err = s.sendPipe(ctx, c.Input, c.checkEmptiable)
		}
		return s.settle(ctx, "standard input", err)
	})
}

// checkEmptiable returns an error if the target has data. Empty input usually comes from a program that has failed.
func (c *Copy) checkEmptiable(ctx context.Context) error {
	var found []Entry
	err := c.connected(ctx, func(_ context.Context, on *side) (err error) {
		found, err = List(on.conn, c.Target)
		return err
	})
	target := c.Peer + ":" + Printable(c.Target)
	switch _, isAnswer := errors.AsType[RemoteError](err); {
	case isAnswer:
		return nil // the target is new; the upload has reported any other problem of its path
	case err != nil: // not wrapped, because the connection of the copy is intact
		return fmt.Errorf("it is empty, and the size of %s is unknown: %v", target, err)
	case len(found) == 1 && !found[0].Folder && found[0].Name == SourceName(c.Target) && found[0].Size > 0:
		return fmt.Errorf("it is empty, so %s keeps its data; to empty that file, copy an empty file by its name", target)
	}
	return nil
}

// redirected returns the file if input is all of a regular one, which has permissions and can change.
func redirected(input io.Reader) (f *os.File, size int64) {
	f, ok := input.(*os.File)
	if !ok {
		return nil, 0
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil, 0 // reading it as a pipe reports any error
	}
	if offset, err := f.Seek(0, io.SeekCurrent); err != nil || offset != 0 {
		return nil, 0
	}
	return f, info.Size()
}

func (s *sender) sendPipe(ctx context.Context, input io.Reader, ifEmpty func(context.Context) error) error {
	r, w := io.Pipe()
	defer r.Close()
	defer context.AfterFunc(ctx, func() { r.Close() })()
	go func() { // may run until the process exits, because nothing interrupts a Read of standard input
		_, err := io.Copy(w, input)
		w.CloseWithError(err)
	}()
	sum, isEmpty := sha256.New(), true
	next := func() ([]byte, error) {
		if err := s.flush(); err != nil { // the next read may take hours
			return nil, err
		}
		n, err := r.Read(s.chunk)
		if ctx.Err() != nil { // the pipe was closed for that reason
			return nil, context.Cause(ctx)
		}
		isEmpty = isEmpty && n == 0
		if isEmpty && err == io.EOF {
			return nil, cmp.Or(ifEmpty(ctx), err)
		}
		sum.Write(s.chunk[:n])
		return s.chunk[:n], err
	}
	return s.sendData(message{Op: opFile, RawName: []byte(streamName), Stream: true, Mode: streamMode}, next, false, sum.Sum)
}

// receiveOutput writes one file to standard output. What was written cannot be taken back, so the first
// failure aborts the copy.
func receiveOutput(s *side, path string, output io.Writer) error {
	for complete := false; ; {
		m, err := s.read()
		switch {
		case err != nil:
		case m.Op == opTotal:
			s.progress.setTotal(m.Count, m.Size)
		case m.Op == opAsk:
			err = s.send(message{Op: opHave})
		case m.Op == opProblem && (m.Warning || complete):
			s.note(s.theirProblem(m))
		case m.Op == opProblem:
			err = s.problem(m)
		case m.Op == opFile && m.From == 0 && !complete:
			complete, err = true, s.receiveData(m, standardOutput{output}, sha256.New())
			if isBadData(err) {
				err = &Problem{Path: s.peer + ":" + path, Err: err}
			}
		case m.Op == opDone && complete:
			_ = s.send(message{Op: opDone}) // the data is complete even if the sender never learns it
			return nil
		default:
			err = errAnswer
		}
		if err != nil {
			return err
		}
	}
}

type standardOutput struct{ io.Writer }

func (o standardOutput) write(data []byte, _ bool) error {
	if _, err := o.Write(data); err != nil {
		return &Problem{Path: "standard output", Err: err}
	}
	return nil
}
