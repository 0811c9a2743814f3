package host

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"kith/script/internal/js"
)

// A request is one HTTP request of fetch. The prelude follows redirects, because they need the parser
// of the URL Standard, and because http.Client has other rules than the Fetch Standard.
type request struct {
	ID       int
	URL      string
	Method   string
	Headers  [][2]string
	Redirect string // "follow", "manual" or "error"
	Stream   bool   // the body follows in calls of upload
}

// A response has its body in base64, so that it has a form in JSON.
type response struct {
	Status     int         `json:"status"`
	StatusText string      `json:"statusText"`
	Headers    [][2]string `json:"headers"`
	Body       []byte      `json:"body"`
	Follow     bool        `json:"follow"` // it is a redirect to follow, and its body was not read
}

// An exchange is a request in progress.
type exchange struct {
	cancel context.CancelFunc
	upload *io.PipeWriter // nil unless the body is a stream
}

var errNoFetch = errors.New("scripts can only use fetch with kith run --allow-fetch")

// fetch implements fetch(request, body, done). With only the number of a request, it cancels that
// request.
func (v *VM) fetch(e *js.VM, args []js.Value) (js.Value, error) {
	if !v.cfg.Fetch {
		return js.Value{}, throw(e, errNoFetch, "code", "ERR_ACCESS_DENIED")
	}
	if number, ok := arg(args, 0).Int(); ok {
		if x, ok := v.requests[int(number)]; ok {
			x.cancel()
			delete(v.requests, int(number))
		}
		return e.Undefined(), nil
	}
	var r request
	if err := json.Unmarshal([]byte(arg(args, 0).String()), &r); err != nil {
		return js.Value{}, err
	}
	if v.transport == nil {
		v.transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: time.Minute,
			DisableCompression: true, // decode does it, also if the script has set Accept-Encoding or Range
		}
	}
	ctx, cancel := context.WithCancel(v.life)
	x := exchange{cancel: cancel}
	data, _ := arg(args, 1).Bytes() // undefined for no body
	var body io.Reader = bytes.NewReader(data)
	if r.Stream {
		body, x.upload = io.Pipe()
		// The server must not receive the normal end of a body that the script has not completed.
		context.AfterFunc(ctx, func() { x.upload.CloseWithError(ctx.Err()) })
	}
	v.requests[r.ID] = x
	v.background(arg(args, 2), func() (any, error) {
		defer cancel()
		return r.send(ctx, v.transport, body, v.cfg.Limits.Memory/4)
	})
	return e.Undefined(), nil
}

// upload implements upload(number, chunk, done), which adds to the body of a request. Without a chunk,
// it completes the body.
func (v *VM) upload(e *js.VM, args []js.Value) (js.Value, error) {
	pipe := v.requests[intOf(arg(args, 0))].upload
	chunk, more := arg(args, 1).Bytes()
	v.background(arg(args, 2), func() (any, error) {
		switch {
		case pipe == nil:
			return nil, io.ErrClosedPipe
		case more:
			return pipe.Write(chunk)
		}
		return nil, pipe.Close()
	})
	return e.Undefined(), nil
}

func (r *request) send(ctx context.Context, transport *http.Transport, body io.Reader, most int64) (any, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, r.URL, body)
	if err != nil {
		return nil, err
	}
	for _, h := range r.Headers {
		req.Header.Add(h[0], h[1])
	}
	if r.Stream {
		req.ContentLength = -1
	}
	out, err := r.roundTrip(transport, req, most)
	if err != nil { // the query is omitted, because it may contain a token
		return nil, fmt.Errorf("%s %s://%s%s: %w", r.Method, req.URL.Scheme, req.URL.Host, req.URL.EscapedPath(), err)
	}
	return out, nil
}

func (r *request) roundTrip(transport *http.Transport, req *http.Request, most int64) (*response, error) {
	if err := applyLength(req); err != nil {
		return nil, err
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close() // reading reports the errors
	_, text, _ := strings.Cut(res.Status, " ")
	out := &response{Status: res.StatusCode, StatusText: text}
	for name, values := range res.Header {
		for _, value := range values {
			out.Headers = append(out.Headers, [2]string{name, value})
		}
	}
	if slices.Contains([]int{301, 302, 303, 307, 308}, res.StatusCode) {
		if r.Redirect == "error" {
			return nil, errors.New("unexpected redirect")
		}
		if out.Follow = r.Redirect == "follow" && res.Header["Location"] != nil; out.Follow {
			return out, nil
		}
	}
	out.Body, err = decode(res.Body, strings.Join(res.Header["Content-Encoding"], ","), most)
	return out, err
}

// applyLength makes the transport use the script's Content-Length, which it would otherwise ignore.
func applyLength(req *http.Request) error {
	given := req.Header.Get("Content-Length")
	if given == "" {
		return nil
	}
	n, err := strconv.ParseUint(given, 10, 63)
	if err != nil || (req.ContentLength >= 0 && int64(n) != req.ContentLength) {
		return fmt.Errorf("the header Content-Length is %q, which is not the length of the body", given)
	}
	req.ContentLength = int64(n)
	return nil
}

// maxCodings limits the decoders that a server can make a response pass, as in Node.js and curl.
const maxCodings = 5

// decode reads a body with the given Content-Encoding. A body with an unknown coding is returned as it
// is, as the Fetch Standard requires.
func decode(body io.Reader, encoding string, most int64) ([]byte, error) {
	data, err := readAtMost(body, most)
	codings := strings.FieldsFunc(strings.ToLower(encoding), func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
	if err != nil || len(data) == 0 || slices.ContainsFunc(codings, func(c string) bool { return decoders[c] == nil }) {
		return data, err
	}
	if len(codings) > maxCodings {
		return nil, fmt.Errorf("Content-Encoding has %d codings, want at most %d", len(codings), maxCodings)
	}
	for _, coding := range slices.Backward(codings) {
		decoder, err := decoders[coding](data)
		if err == nil {
			data, err = readAtMost(decoder, most)
		}
		if err != nil {
			return nil, fmt.Errorf("Content-Encoding %s: %w", coding, err)
		}
	}
	return data, nil
}

var decoders = map[string]func(data []byte) (io.Reader, error){
	"identity": func(data []byte) (io.Reader, error) { return bytes.NewReader(data), nil },
	"gzip":     gunzip, "x-gzip": gunzip, "deflate": inflate,
	"br": noDecoder, "zstd": noDecoder, // Node.js decodes these, so scripts do not expect the encoded bytes
}

func gunzip(data []byte) (io.Reader, error) { return gzip.NewReader(bytes.NewReader(data)) }

// inflate also accepts data without the header of zlib, which some servers send.
func inflate(data []byte) (io.Reader, error) {
	r, err := zlib.NewReader(bytes.NewReader(data))
	if errors.Is(err, zlib.ErrHeader) {
		return flate.NewReader(bytes.NewReader(data)), nil
	}
	return r, err
}

func noDecoder([]byte) (io.Reader, error) {
	return nil, errors.New("it is not supported in scripts; use only gzip and deflate in Accept-Encoding")
}

func readAtMost(r io.Reader, most int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, most+1))
	if int64(len(data)) > most {
		return nil, fmt.Errorf("the response has more than %d bytes", most)
	}
	return data, err
}
