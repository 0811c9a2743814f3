package script

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/p2p"
	"kith/port"
	"kith/script/internal/js"
	"kith/script/internal/load"
)

// errorCodes are the values of e.code in scripts. docs/JAVASCRIPT.md lists them, and they never
// change. An error has the code of the first entry that it wraps.
var errorCodes = []struct {
	err  error
	code string
}{
	{port.ErrNoPort, "ERR_NO_PORT"},
	{port.ErrWrongMode, "ERR_WRONG_MODE"},
	{port.ErrNotAllowed, "ENOTALLOWED"},
	{port.ErrInUse, "ERR_PORT_IN_USE"},
	{port.ErrTooLarge, "ERR_TOO_LARGE"},
	{port.ErrBusy, "ERR_BUSY"},
	{port.ErrDraining, "ERR_LEAVING"},
	{port.ErrStale, "ERR_RESTARTED"},
	{context.DeadlineExceeded, "ERR_TIMEOUT"},
	{context.Canceled, "ERR_CLOSED"},
	{net.ErrClosed, "ERR_CLOSED"},
	{errEnded, "ERR_CLOSED"},
	{syscall.EADDRINUSE, "EADDRINUSE"},
	{syscall.EADDRNOTAVAIL, "EADDRNOTAVAIL"},
	{fs.ErrPermission, "EACCES"},
	{fs.ErrNotExist, "ENOENT"},
	{syscall.ECONNRESET, "ECONNRESET"},
	{syscall.EPIPE, "EPIPE"},
}

// isPeerGone reports whether err means that a peer has ended a connection.
func isPeerGone(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// codeOf returns e.code for an error of Go, or "".
func codeOf(err error) string {
	var (
		remote      *port.RemoteError
		unreachable *port.UnreachableError
		config      *cluster.ConfigError
		files       *cert.LoadError
		missing     *load.NotFoundError
		invalid     *argumentError
	)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && errors.As(err, &remote): // without remote, the node itself is down
		return "ECONNREFUSED"
	case errors.As(err, &remote):
		return "ERR_HANDLER_FAILED"
	case errors.As(err, &config):
		return "ERR_INVALID_CONFIG"
	case errors.As(err, &files):
		return "ERR_INVALID_CERTIFICATE"
	case errors.As(err, &missing):
		return "MODULE_NOT_FOUND"
	case errors.As(err, &invalid):
		return "ERR_INVALID_ARG_VALUE"
	case errors.Is(err, gossip.ErrUnknown):
		return "ERR_UNKNOWN_MEMBER"
	case cert.ReasonOf(err) != "", errors.Is(err, p2p.DiscRefused), errors.Is(err, p2p.DiscIncompatibleVersion):
		return "ERR_REFUSED"
	case errors.As(err, &unreachable):
		return "ERR_NOT_CONNECTED"
	}
	for _, c := range errorCodes {
		if errors.Is(err, c.err) {
			return c.code
		}
	}
	return ""
}

// An argumentError reports an argument that the author of a script must correct.
type argumentError struct{ text string }

func (e *argumentError) Error() string { return e.text }

func badArgument(format string, args ...any) error {
	return &argumentError{fmt.Sprintf(format, args...)}
}

// A rewordedError has the text for scripts and wraps the original error.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }

// nameTimeout makes the error of an operation name its timeout if that is why it has failed.
func nameTimeout(ctx context.Context, timeout time.Duration, err error) error {
	if ctx.Err() != context.DeadlineExceeded {
		return err
	}
	text := fmt.Sprintf("timeout after %d ms", timeout.Milliseconds())
	return &rewordedError{strings.ReplaceAll(withoutNetwork(err), context.DeadlineExceeded.Error(), text), err}
}

// goTerms are texts of the standard library that mean nothing to authors of scripts.
var goTerms = strings.NewReplacer(
	"closed: "+net.ErrClosed.Error(), "closed",
	net.ErrClosed.Error(), "closed",
	context.DeadlineExceeded.Error(), "timeout",
	context.Canceled.Error(), "canceled",
	"i/o timeout", "timeout",
)

// withoutNetwork returns the text of err without the network "kith" and the IDs that a *net.OpError
// adds to it. Scripts have only this network, and connection.failed has named the peer.
func withoutNetwork(err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Net != (port.Addr{}).Network() {
		return err.Error()
	}
	plain := op.Err.Error()
	if op.Op == "dial" && op.Addr != nil {
		plain = fmt.Sprintf("cluster: dial %v: %s", op.Addr, plain)
	}
	return strings.Replace(err.Error(), op.Error(), plain, 1)
}

// errorValue returns the JavaScript Error for err, with the properties code and notRun. An exception
// of a script stays as it is.
func errorValue(engine *js.VM, err error) js.Value {
	if thrown, ok := err.(*js.Error); ok {
		return engine.Error(thrown)
	}
	value := engine.Error(&rewordedError{goTerms.Replace(withoutNetwork(err)), err})
	// Set fails only for lack of memory, which the next call reports.
	if code := codeOf(err); code != "" {
		_ = value.Set("code", engine.String(code))
	}
	if port.NotRun(err) {
		_ = value.Set("notRun", engine.Bool(true))
	}
	return value
}
