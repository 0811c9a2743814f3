package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"syscall"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/certhint"
	"kith/control/internal/exit"
	"kith/control/internal/locate"
	"kith/control/internal/ownfiles"
	"kith/control/internal/sandbox"
	"kith/crypto"
	"kith/internal/sockerr"
)

// A hint must follow from the type of the error. If the cause is unknown, there is no hint, because a
// wrong one costs more time than none.

// ListenHint says why a node cannot listen, or nothing if err has another cause. key is the key of the
// configuration that sets the address.
func ListenHint(ctx context.Context, err error, key string) string {
	return listenHint(ctx, err, key, "--set "+key+"=HOST:PORT")
}

// listenHint is ListenHint with the means by which the user changes the key.
func listenHint(ctx context.Context, err error, key, means string) string {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "listen" {
		return ""
	}
	if _, isLookup := errors.AsType[*net.DNSError](err); isLookup {
		return key + " must have an address of this machine; 0.0.0.0 means all of them"
	}
	at, _ := netip.ParseAddrPort(fmt.Sprint(op.Addr)) // invalid if unknown
	other := "; " + means + " sets another address"
	switch {
	case sockerr.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Sprintf("this machine does not have the address %v", at.Addr()) + other
	case sockerr.Is(err, fs.ErrPermission) && runtime.GOOS == "windows":
		return "Windows has reserved this port, or another program has it for itself" + other
	case errors.Is(err, fs.ErrPermission) && at.IsValid() && at.Port() < 1024:
		return "only root may use ports below 1024, or on Linux a service with CAP_NET_BIND_SERVICE, like the supplied system unit" + other
	case !sockerr.Is(err, syscall.EADDRINUSE) || !at.IsValid():
		return ""
	}
	for _, s := range locate.Running(ctx) {
		if overlap(s.Listening, at.String()) || (s.Open != nil && overlap(s.Open.Listening, at.String())) {
			return fmt.Sprintf("the node %s uses this address, process %d; kith --node %s leave stops it", s.Name, s.PID, s.Admin)
		}
	}
	return fmt.Sprintf("another program uses %s port %d", strings.ToUpper(op.Addr.Network()), at.Port()) + other
}

// StartError adds the exit code and the hint to an error of cluster.Node.Start. conf is nil for the node
// of a script.
func StartError(ctx context.Context, err error, conf *cluster.Config) error {
	_, isConfig := errors.AsType[*cluster.ConfigError](err)
	if _, isLoad := errors.AsType[*cert.LoadError](err); isConfig || isLoad || cert.ReasonOf(err) != "" {
		return exit.With(err, exit.Config, certHint(err, conf))
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return exit.With(err, exit.Config, "")
	}
	if conf == nil { // kith run has no flag --set
		return exit.With(err, exit.Failed, listenHint(ctx, err, "local_host", "the key local_host of startP2P"))
	}
	return exit.With(err, exit.Failed, ListenHint(ctx, err, "local_host"))
}

// keyError says that the value of a key, or what it names, cannot be used.
func keyError(key string, err error) error {
	name, _, _ := strings.Cut(key, "[")
	return exit.Errorf(exit.Config, "kith config explain "+name, "config: %s: %w", key, sandbox.Explain(err))
}

// filesHint says how to create a configuration's files if one is missing, unreadable or has no key.
func filesHint(c *cluster.Config) string {
	if hint := accessHint(c.CA, c.Cert, c.Key, c.CRL, c.CAKey); hint != "" {
		return hint
	}
	if hint := certhint.Missing(ownfiles.Certs(c.Node())); hint != "" {
		return hint
	}
	if c.Open != nil && c.Open.KeyFile != "" {
		if _, err := crypto.LoadKey(c.Open.KeyFile); errors.Is(err, crypto.ErrBadKey) {
			return certhint.OpenKey
		}
	}
	return ""
}

// accessHint explains the first of the files that this process may not read.
func accessHint(paths ...string) string {
	for _, path := range paths {
		file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait for a writer
		if err == nil {
			file.Close()
		}
		if e, ok := errors.AsType[*sandbox.Error](sandbox.Explain(err)); ok && path != "" {
			return e.Advice
		}
		if errors.Is(err, fs.ErrPermission) && runtime.GOOS != "windows" {
			return fmt.Sprintf("this process runs as user %d; run it as the owner of %s, or give the files of the node to this user with chown", os.Geteuid(), path)
		}
	}
	return ""
}

// certHint says how to correct the certificates of a configuration, which may be nil.
func certHint(err error, c *cluster.Config) string {
	if c == nil {
		return ""
	}
	return certhint.Load(err, ownfiles.Certs(c.Node()))
}
