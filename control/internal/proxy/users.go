package proxy

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strconv"
)

// Users are the local users who may use a proxy, and with it the identity of the node. The zero value admits no
// user.
type Users struct {
	all bool
	ids []uint32
}

var (
	// ErrNoOwner means that the proxy cannot keep other users out.
	ErrNoOwner = errors.New("this system does not reveal which user has opened a connection")

	errDenied = errors.New("the proxy does not serve this client")
)

// ParseUsers looks up names and numbers of users. "all" is every user, and an empty list is the user of this
// process.
func ParseUsers(names []string) (Users, error) {
	switch {
	case slices.Equal(names, []string{"all"}):
		return Users{all: true}, nil
	case slices.Contains(names, "all"):
		return Users{}, errors.New("all cannot be combined with other users")
	case errOwner != nil:
		return Users{}, errOwner
	case len(names) == 0:
		return Users{ids: []uint32{uint32(os.Geteuid())}}, nil
	}
	var u Users
	for _, name := range names {
		id, err := lookupUser(name)
		if err != nil {
			return Users{}, fmt.Errorf("look up the user %q: %w", name, err)
		}
		u.ids = append(u.ids, id)
	}
	return u, nil
}

func lookupUser(name string) (uint32, error) {
	if id, err := strconv.ParseUint(name, 10, 32); err == nil {
		return uint32(id), nil
	}
	found, err := user.Lookup(name)
	if _, unknown := errors.AsType[user.UnknownUserError](err); unknown {
		return 0, errors.New("there is no such user; a number from id -u works as well")
	} else if err != nil {
		return 0, err
	}
	id, err := strconv.ParseUint(found.Uid, 10, 32)
	return uint32(id), err
}

// canIdentify asks for the owner of the proxy's own socket. Some kernels and sandboxes do not answer, and every
// client would be rejected.
func (u Users) canIdentify(listening netip.AddrPort) error {
	if u.all {
		return nil
	}
	if _, err := socketOwner(listening, netip.AddrPort{}); err != nil {
		return fmt.Errorf("%w: %w", ErrNoOwner, err)
	}
	return nil
}

// admit returns why the program at the other end of a connection may not use the proxy, or nil.
func (u Users) admit(c net.Conn) error {
	local, remote := c.LocalAddr().(*net.TCPAddr).AddrPort(), c.RemoteAddr().(*net.TCPAddr).AddrPort()
	switch {
	case !remote.Addr().IsLoopback(): // a rule of the firewall can redirect other machines to a loopback port
		return fmt.Errorf("%w: %v is not a loopback address", errDenied, remote.Addr())
	case u.all:
		return nil
	}
	id, err := socketOwner(remote, local)
	if err == nil {
		err = stillConnected(c) // otherwise the addresses may belong to a later connection of another user
	}
	switch {
	case err != nil:
		return fmt.Errorf("%w: its user is unknown: %w", errDenied, err)
	case !slices.Contains(u.ids, id):
		return fmt.Errorf("%w: user %d is not listed in --users or proxy_users", errDenied, id)
	}
	return nil
}
