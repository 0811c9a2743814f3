package backend

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/files"
	"kith/control/internal/tunnel"
	"kith/internal/endpoint"
	"kith/port"
)

// maxCopies limits the copies at a time. That of one file needs 200 KiB.
const maxCopies = 64

// Expose connects a port of a node with a service or a directory, until stop is called or the node stops. It
// can be called before the node starts. Of info, it uses Private and Embedded. sockets are the paths
// that the node's local socket may have, besides the default.
func Expose(
	n *cluster.Node, e admin.Exposed, info Info, sockets ...string,
) (p admin.Protection, stop func(), err error) {
	p.Allow = e.Allow
	p.ProgramRules = info.Embedded
	limit, handle := tunnel.MaxConns, tunnel.To(e.Address)
	if path, ok := endpoint.Unix(e.Address); ok {
		if handle, err = serveSocket(path, sockets); err != nil {
			return p, nil, err
		}
	}
	if e.Folder != "" {
		server := &files.Server{Dir: e.Folder, Write: e.Write, Private: info.Private, Warn: func(p *files.Problem) {
			cmp.Or(n.Logger, slog.Default()).Warn("a file has arrived with a warning", "port", e.Port, "err", p)
		}}
		server.Record = recordCopies(n, e)
		if err := server.Check(); err != nil {
			return p, nil, exit.With(err, exit.Failed, "")
		}
		if p.Withheld, p.ReadOnly, err = server.Protected(); err != nil {
			return p, nil, exit.With(err, exit.Failed, "")
		}
		limit, handle = maxCopies, serveFiles(server)
	}
	ln, err := listen(n, e, info.Embedded)
	if errors.Is(err, net.ErrClosed) {
		return p, nil, exit.Errorf(exit.NoNode, "kith up -c FILE starts it again", "the node is stopping")
	} else if err != nil {
		return p, nil, serveError(err, "kith expose --help")
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tunnel.Serve(ctx, ln, limit, handle)
	}()
	return p, func() {
		cancel()
		<-ended
	}, nil
}

// errNoNumber keeps the node from choosing a number, which the local socket could not report to the program.
var errNoNumber = errors.New("port 0: the number must be in the range 1 to 65535")

func listen(n *cluster.Node, e admin.Exposed, embedded bool) (net.Listener, error) {
	if e.Port == 0 {
		return nil, errNoNumber
	}
	if len(e.Allow) == 0 {
		return n.ListenDeferred(e.Port, e.Name)
	}
	return n.ListenDeferredFor(e.Port, e.Name, port.Rule{Names: e.Allow, Override: !embedded})
}

// serveSocket rejects the local socket of a node, through which members could do all that its user can. It checks
// each connection too, because the path may become a link later.
func serveSocket(path string, sockets []string) (func(context.Context, tunnel.Conn), error) {
	path, err := filepath.Abs(path)
	if err == nil {
		err = tunnel.CheckLength(path)
	}
	if err != nil {
		return nil, exit.With(err, exit.Usage, "")
	}
	refusal := exit.Errorf(exit.Refused, "", "%s is the local socket of a node, with which members could control it", path)
	if admin.IsNodeSocket(path, sockets...) {
		return nil, refusal
	}
	// A missing socket is a service that is down. Postgres, for one, is configured with the directory of its socket.
	if info, err := os.Stat(path); err == nil && (info.IsDir() || info.Mode().IsRegular()) {
		return nil, exit.Errorf(exit.Failed, "", "%s: the file exists and is not a socket", path)
	}
	connect := tunnel.To(endpoint.UnixPrefix + path)
	return func(ctx context.Context, c tunnel.Conn) {
		if admin.IsNodeSocket(path, sockets...) {
			tunnel.Fail(c, refusal)
		} else {
			connect(ctx, c)
		}
	}, nil
}

// serveFiles rejects connections while the directory is missing, so that callers of @NAME use another member.
func serveFiles(server *files.Server) func(context.Context, tunnel.Conn) {
	return func(ctx context.Context, c tunnel.Conn) {
		err := server.Check()
		if err == nil {
			err = server.Handle(ctx, c)
		}
		if err != nil {
			tunnel.Fail(c, err)
		}
	}
}
