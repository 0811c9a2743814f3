package proxy

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// The proxy finds the ends of messages as RFC 9112 describes, and passes on their bytes. Package net/http would
// encode paths again, sort and rename fields, add some, and hide how a connection has ended.

const (
	// maxHeader limits the header of a request, and that of a response.
	maxHeader = 256 << 10
	// With these buffers, a connection needs no more memory than with tunnel.Join.
	requestBuffer  = 32 << 10
	responseBuffer = 64 << 10
)

// A syntaxError means that the end of a message cannot be found, or that two programs could read it differently.
type syntaxError string

func (e syntaxError) Error() string { return string(e) }

func isSyntaxError(err error) bool {
	_, ok := errors.AsType[syntaxError](err)
	return ok
}

// A head has the first line of a message, its fields and the empty line, each with its line break.
type head []string

func (h head) String() string { return strings.Join(h, "") }

func (h head) fields() []string { return h[1 : len(h)-1] }

// splitField returns the name in lower case.
func splitField(line string) (name, value string) {
	name, value, _ = strings.Cut(line, ":")
	return strings.ToLower(name), strings.Trim(value, " \t\r\n")
}

func withoutBreak(line string) string {
	return strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r")
}

func hasControl(line string) bool { return strings.ContainsAny(withoutBreak(line), "\r\x00") }

func lacksName(line string) bool {
	name, _, found := strings.Cut(line, ":")
	return !found || name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' })
}

// hasClearEnd reports whether the head of a response leaves clients no choice about where it ends.
func (h head) hasClearEnd(status int) bool {
	version, rest, _ := strings.Cut(withoutBreak(h[0]), " ")
	codings, lengths := h.list("transfer-encoding"), h.list("content-length")
	switch {
	case !strings.HasPrefix(rest+" ", strconv.Itoa(status)+" "), version != "HTTP/1.1" && version != "HTTP/1.0":
		return false
	case slices.ContainsFunc(h, hasControl), slices.ContainsFunc(h.fields(), lacksName):
		return false
	case status == http.StatusResetContent: // it must have no body, so a client need not read one
		return codings == nil && slices.Equal(lengths, []string{"0"})
	}
	return codings == nil || (version == "HTTP/1.1" && lengths == nil && slices.Equal(codings, []string{"chunked"}))
}

// list returns the elements of all fields with a name, which are separated by commas.
func (h head) list(name string) (all []string) {
	for _, line := range h.fields() {
		if n, value := splitField(line); n == name {
			for element := range strings.SplitSeq(value, ",") {
				all = append(all, strings.Trim(element, " \t"))
			}
		}
	}
	return all
}

// These are the lengths of bodies without a Content-Length.
const (
	chunked  = -1
	untilEnd = math.MaxInt64 // of the connection
)

// bodyLength returns usual if no field determines the length.
func (h head) bodyLength(usual int64) (int64, error) {
	codings, lengths := h.list("transfer-encoding"), slices.Compact(h.list("content-length"))
	switch {
	case len(codings) > 0 && strings.EqualFold(codings[len(codings)-1], "chunked"):
		return chunked, nil
	case len(codings) > 0:
		return untilEnd, nil
	case len(lengths) == 0:
		return usual, nil
	}
	length, err := strconv.ParseUint(lengths[0], 10, 62)
	if err != nil || len(lengths) > 1 {
		return 0, syntaxError("Content-Length is not one number")
	}
	return int64(length), nil
}

// A relay carries messages in one direction. It collects small writes, and sends them before it waits for input.
// Its methods return io.EOF wherever the input ends.
type relay struct {
	in  *bufio.Reader
	out *bufio.Writer
}

// A writeError is an error of a relay's output.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

func isWriteError(err error) bool {
	_, ok := errors.AsType[writeError](err)
	return ok
}

func (r *relay) write(text string) { _, _ = r.out.WriteString(text) } // flush returns the error

func (r *relay) flush() error {
	if err := r.out.Flush(); err != nil {
		return writeError{err}
	}
	return nil
}

// buffered returns the input that has arrived.
func (r *relay) buffered() []byte {
	b, _ := r.in.Peek(r.in.Buffered()) // never fails
	return b
}

func (r *relay) skip(buffered int) { _, _ = r.in.Discard(buffered) } // never fails

// await returns at least one byte of input, without consuming it.
func (r *relay) await() ([]byte, error) {
	if r.in.Buffered() == 0 {
		if err := r.flush(); err != nil {
			return nil, err
		}
	}
	_, err := r.in.Peek(1)
	return r.buffered(), err
}

// skipBreaks reports whether it has skipped line breaks, which some programs add to a body.
func (r *relay) skipBreaks() bool {
	n := r.in.Buffered() - len(bytes.TrimLeft(r.buffered(), "\r\n"))
	r.skip(n)
	return n > 0
}

// readLine also returns an incomplete line.
func (r *relay) readLine(limit int) (string, error) {
	var line strings.Builder
	for !strings.HasSuffix(line.String(), "\n") {
		b, err := r.await()
		if err != nil {
			return line.String(), err
		}
		if i := bytes.IndexByte(b, '\n'); i >= 0 {
			b = b[:i+1]
		}
		if line.Len()+len(b) > limit {
			return "", syntaxError(fmt.Sprintf("the header has more than %d KiB", maxHeader>>10))
		}
		line.Write(b)
		r.skip(len(b))
	}
	return line.String(), nil
}

// readHead reads a head that begins with prefix. It also returns an incomplete one.
func (r *relay) readHead(prefix string) (h head, err error) {
	for left := maxHeader; len(h) < 2 || withoutBreak(h[len(h)-1]) != ""; {
		line, err := r.readLine(left)
		h = append(h, line)
		left -= len(line)
		if !strings.HasPrefix(h[0], prefix) && !strings.HasPrefix(prefix, h[0]) {
			return nil, syntaxError(fmt.Sprintf("it has sent %.40q", h[0]))
		}
		if err != nil {
			return h, err
		}
	}
	return h, nil
}

// pass sends a head, and the body that follows in the input.
func (r *relay) pass(h head, length int64) error {
	r.write(h.String())
	if length == chunked {
		return cmp.Or(r.copyChunks(), r.flush())
	}
	return cmp.Or(r.copyBytes(length), r.flush())
}

func (r *relay) copyBytes(left int64) error {
	for left > 0 {
		b, err := r.await()
		if err != nil {
			return err
		}
		n, err := r.out.Write(b[:min(left, int64(len(b)))])
		if err != nil {
			return writeError{err}
		}
		r.skip(n)
		left -= int64(n)
	}
	return nil
}

func (r *relay) copyLine() (string, error) {
	line, err := r.readLine(maxHeader)
	r.write(line)
	return withoutBreak(line), err
}

func (r *relay) copyChunks() error {
	for {
		line, err := r.copyLine()
		if err != nil {
			return err
		}
		digits, _, _ := strings.Cut(line, ";")
		size, err := strconv.ParseUint(strings.TrimRight(digits, " \t"), 16, 62)
		if err != nil {
			return syntaxError("a chunk has no size")
		}
		if size == 0 {
			return r.copyTrailer()
		}
		if err := r.copyBytes(int64(size)); err != nil {
			return err
		}
		if rest, err := r.copyLine(); err != nil {
			return err
		} else if rest != "" {
			return syntaxError("a chunk is longer than its size")
		}
	}
}

func (r *relay) copyTrailer() error {
	for {
		if line, err := r.copyLine(); err != nil || line == "" {
			return err
		}
	}
}

func newRelay(to io.Writer, from io.Reader, size int) relay {
	return relay{bufio.NewReaderSize(from, size), bufio.NewWriter(to)}
}
