package backend

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"kith/cluster"
	"kith/cmd/kith/internal/admin"
	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/opennet"
	"kith/gossip"
	"kith/p2p"
	"kith/port"
)

// callError names a failed call's port and peer as the user typed them, and adds an exit code and a
// hint. It drops the part of the message in which package port names them by number and id.
func callError(to admin.Target, err error) error {
	if err == nil {
		return nil
	}
	code, hint := explain(to, err)
	return exit.With(fmt.Errorf("%v: %w", to, dropOuter(err)), code, hint)
}

func pingError(to admin.Target, err error) error {
	code, hint := explain(to, err)
	switch {
	case to.Network == admin.NetOpen:
		_, hint = opennet.Explain(err)
	case code == exit.Timeout, code == exit.Failed:
		hint = "kith members " + to.Peer + " shows whether other members hear it"
	}
	return exit.With(fmt.Errorf("ping %s: %w", to.Peer, err), code, hint)
}

func dropOuter(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

func explain(to admin.Target, err error) (exit.Code, string) {
	if to.Network == admin.NetOpen {
		if code, hint := opennet.Explain(err); hint != "" && code != exit.Timeout {
			return code, hint
		}
	}
	peer, list := to.Peer, "kith members lists the members"
	if to.Network == admin.NetOpen {
		peer, list = to.Peer+" --net open", "kith peers lists the connected nodes"
	}
	_, handlerFailed := errors.AsType[*port.RemoteError](err)
	mode, wrongMode := errors.AsType[*port.ModeError](err)
	gone, disconnected := errors.AsType[*p2p.DisconnectError](err)
	_, unreachable := errors.AsType[*port.UnreachableError](err)
	_, isService := to.Service()
	switch {
	case handlerFailed:
		return exit.Failed, ""
	case errors.Is(err, cluster.ErrNoProvider):
		return exit.NotFound, "kith ports lists the services and their modes"
	case isService && errors.Is(err, context.DeadlineExceeded):
		return exit.Timeout, "--timeout waits longer"
	case errors.Is(err, context.DeadlineExceeded):
		return exit.Timeout, "kith ping " + peer + " shows whether it answers; --timeout waits longer"
	case errors.Is(err, port.ErrNoPort) && to.Network == admin.NetOpen:
		return exit.NotFound, "ask the operator of the peer for its ports; kith ports self --net open lists your own"
	case errors.Is(err, port.ErrNoPort):
		return exit.NotFound, "kith ports " + peer + " lists its ports"
	case errors.Is(err, port.ErrStale):
		name, _, _ := strings.Cut(to.Peer, "/")
		return exit.NotFound, "kith members shows the current generations; " + name + " without one means any of them"
	case wrongMode:
		return exit.Refused, strings.Replace(fmt.Sprintf("kith %s %s %d …", commandFor(mode.Mode), peer, to.Port), " 0 ", " ", 1)
	case errors.Is(err, port.ErrBusy):
		return exit.Refused, "the message was not handled; try again in a moment"
	case errors.Is(err, port.ErrDraining):
		return exit.Refused, "the node is about to stop"
	case errors.Is(err, port.ErrTooLarge):
		return exit.Refused, "split the data into several messages"
	case errors.Is(err, gossip.ErrUnknown), errors.Is(err, p2p.ErrNoAddress) && to.Network == admin.NetOpen:
		return exit.NotFound, list
	case disconnected && gone.Reason == p2p.DiscRefused && !strings.Contains(err.Error(), "certificate"):
		return exit.Refused, ""
	case disconnected && gone.Reason == p2p.DiscRefused:
		return exit.Refused, "kith certs verify --ca CA CERT shows what is wrong with a certificate"
	case unreachable && to.Network != admin.NetOpen:
		return exit.Timeout, "kith members " + peer + " shows whether other members hear it"
	case isService:
		return exit.Failed, list
	}
	return exit.Failed, list + "; kith ping " + peer + " shows whether it answers"
}

func commandFor(m port.Mode) string {
	switch m {
	case port.Send:
		return "send"
	case port.Request:
		return "call"
	case port.Stream:
		return "connect"
	}
	return "dgram"
}
