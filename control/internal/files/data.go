package files

import (
	"bytes"
	"errors"
	"hash"
)

var errSum = errors.New("the data that has arrived differs from the source")

// An abortError is the reason why the sender has given up a file.
type abortError struct{ RemoteError }

// isBadData reports whether an error of receiveData concerns only that file.
func isBadData(err error) bool {
	_, aborted := errors.AsType[abortError](err)
	return aborted || errors.Is(err, errSum)
}

// A sink stores the data of a file. A hole consists of zeros that need not be stored.
type sink interface {
	write(data []byte, hole bool) error
}

type discard struct{}

func (discard) write([]byte, bool) error { return nil }

// receiveData receives what follows a message of opFile. sum has the bytes before file.From.
func (s *side) receiveData(file message, to sink, sum hash.Hash) error {
	before := s.progress.Bytes.Add(file.From) - file.From
	for size := file.From; ; {
		m, err := s.read()
		size += m.Size
		switch {
		case err != nil:
			return err
		case m.Op == opAbort:
			s.progress.Bytes.Store(before)
			return abortError{remoteError(m.Text)}
		case m.Op == opEnd && ((size != file.Size && !file.Stream) || !bytes.Equal(m.Sum, sum.Sum(nil))):
			return errSum
		case m.Op == opEnd:
			s.progress.Files.Add(1)
			return nil
		case m.Op != opData && m.Op != opHole, m.Size > chunkSize, size > file.Size && !file.Stream:
			return errAnswer
		}
		if err := s.receiveChunk(int(m.Size), m.Op == opHole, to, sum); err != nil {
			return err
		}
	}
}

func (s *side) receiveChunk(size int, hole bool, to sink, sum hash.Hash) error {
	chunk := zeros[:size]
	if !hole {
		chunk = s.chunk[:size]
		if err := s.readData(chunk); err != nil {
			return err
		}
	}
	sum.Write(chunk)
	s.progress.move(size)
	return to.write(chunk, hole)
}
