package cli

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/topic"
)

func TestPublishLines(t *testing.T) {
	largest := strings.Repeat("x", topic.MaxMessage)
	broken := func(text string) io.Reader {
		return io.MultiReader(strings.NewReader(text), iotest.ErrReader(errors.New("I/O error")))
	}
	const tooLarge = "after 1 published line: a line of standard input is too large: the limit is 1048576 bytes"
	for name, c := range map[string]struct {
		in   io.Reader
		want []string // the requests
		err  string
	}{
		"nothing":                   {strings.NewReader(""), nil, ""},
		"lines that have arrived":   {strings.NewReader("a\r\n\n\xff\nlast"), []string{"a\r\n\n\xff\n", "last"}, ""},
		"lines that arrive singly":  {iotest.OneByteReader(strings.NewReader("a\nb\n")), []string{"a\n", "b\n"}, ""},
		"the largest line":          {strings.NewReader(largest + "\r\n" + largest), []string{largest + "\r\n", largest}, ""},
		"one byte more":             {strings.NewReader("a\n" + largest + "x\nb\n"), []string{"a\n"}, tooLarge},
		"much more":                 {strings.NewReader("a\n" + largest + largest), []string{"a\n"}, tooLarge},
		"an error within a line":    {broken("a\npart"), []string{"a\n"}, "after 1 published line: standard input: I/O error"},
		"an error of the publisher": {iotest.OneByteReader(strings.NewReader("a\nfail\nb\n")), []string{"a\n"}, "after 1 published line: failed"},
	} {
		var got []string
		err := publishLines(c.in, func(lines []byte) error {
			if string(lines) == "fail\n" {
				return errors.New("failed")
			}
			got = append(got, string(lines))
			return nil
		})
		if !slices.Equal(got, c.want) || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%s: published %.20q, %v; want %.20q, %q", name, got, err, c.want, c.err)
		}
	}
}

// Earlier versions answer requests that they do not know as an empty http.ServeMux does.
func TestTopics_EarlierNode(t *testing.T) {
	dir, err := os.MkdirTemp("", "k") // short enough for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ln, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.NewServeMux()}
	defer server.Close()
	go server.Serve(ln)
	c, ctx := admin.Open(ln.Addr().String()), t.Context()
	defer c.Close()
	_, err = c.Topics(ctx, "")
	for _, err := range []error{err, c.Publish(ctx, "", "t", nil, false, time.Hour), c.Flush(ctx, "", "t", time.Hour), c.Subscribe(ctx, "", "t", nil, nil)} {
		if exit.CodeOf(err) != exit.Failed || !strings.Contains(err.Error(), "earlier version, which has no topics") {
			t.Errorf("the error is %v", err)
		}
	}
}
