//go:build !unix

package admin

import (
	"context"
	"io"
	"net"
)

// A socketReader does not exist without Unix sockets, so programs get no credit.
type socketReader struct{ io.Reader }

func newSocketReader(net.Conn) *socketReader { return nil }

func (*socketReader) end() {}

func (*socketReader) awaitRead(context.Context) {}
