//go:build !unix

package accesslog

// tryWrite waits for the reader, because Windows cannot poll a pipe.
func (s *stream) tryWrite(data []byte) (int, error) { return s.out.Write(data) }
