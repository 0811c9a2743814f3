//go:build !unix

package tunnel

import (
	"errors"
	"net"
)

// CanPass reports whether this system has [Listener.Pass].
const CanPass = false

// bindPrivate relies on the permissions of the directory, because sockets have no mode here.
func bindPrivate(path string) (listeningSocket, error) {
	s, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
	if err != nil {
		return nil, err
	}
	s.SetUnlinkOnClose(false)
	return s, nil
}

func sendSocket(*net.UnixConn, listeningSocket, byte) error { return errors.ErrUnsupported }

func receiveSocket(*net.UnixConn) (listeningSocket, bool, error) {
	return nil, false, errors.ErrUnsupported
}
