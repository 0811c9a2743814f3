//go:build !unix

package programs

import (
	"bufio"
	"context"
	"io"
	"net"
)

// A socketReader does not exist without Unix sockets, so programs get no credit.
type socketReader struct{}

func newSocketReader(net.Conn) *socketReader { return nil }

func (*socketReader) after(in *bufio.Reader) io.Reader { return in }

func (*socketReader) end() {}

func (*socketReader) awaitRead(context.Context) {}
