package backend

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"

	"kith/cluster"
	"kith/cmd/kith/internal/admin"
	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/files"
	"kith/cmd/kith/internal/tunnel"
)

const (
	// maxExposed limits the connections of an exposed service. Each needs a file descriptor and up to
	// 128 KiB.
	maxExposed = 1024
	// maxCopies limits the copies at a time. That of one file needs 200 KiB.
	maxCopies = 64
)

// Expose connects a port of a node with a service or a directory, until stop is called or the node ends. It
// can be called before the node starts.
func Expose(n *cluster.Node, e admin.Exposed) (stop func(), err error) {
	limit, handle := maxExposed, tunnel.To(e.Address)
	if e.Folder != "" {
		server := &files.Server{Dir: e.Folder, Write: e.Write, Warn: func(p *files.Problem) {
			cmp.Or(n.Logger, slog.Default()).Warn("a file has arrived with a warning", "port", e.Port, "err", p)
		}}
		if err := server.Check(); err != nil {
			return nil, exit.With(err, exit.Failed, "")
		}
		limit, handle = maxCopies, serveFiles(server)
	}
	ln, err := n.ListenDeferred(e.Port, e.Name)
	if errors.Is(err, net.ErrClosed) {
		return nil, exit.Errorf(exit.NoNode, "kith up -c FILE starts it again", "the node is stopping")
	} else if err != nil {
		return nil, serveError(err, "kith expose --help")
	}
	if len(e.Allow) > 0 {
		n.SetAllow(e.Port, e.Allow) // resets connections that others have opened in the meantime
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tunnel.Serve(ctx, ln, limit, handle)
	}()
	return func() {
		cancel()
		<-ended
		if len(e.Allow) > 0 {
			n.SetAllow(e.Port, configured(n, e.Port))
		}
	}, nil
}

// serveFiles refuses connections while the directory is missing, so that callers of @NAME use another member.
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

// configured returns the names that a port admits according to the node's configuration.
func configured(n *cluster.Node, number uint16) []string {
	for _, key := range []uint16{number, 0} {
		if names, ok := n.Allow[key]; ok {
			return names
		}
	}
	return []string{"*"}
}
