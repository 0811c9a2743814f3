package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"kith/control/internal/tunnel"
	"kith/internal/deadline"
)

// TokenExt is the extension of a token file. Any other path is that of a Unix socket.
const TokenExt = ".token"

// A TokenFile stands in for a Unix socket: it has the address of a loopback port, and the token that requests need there.
type TokenFile struct {
	Address string `json:"address"`
	Token   string `json:"token"`
}

// A Destination is the socket of a Client. It must be safe for concurrent use.
type Destination interface {
	// Path returns the socket to use now.
	Path() string
	// Leave is called when no node answers at a path. Path may return another socket afterwards.
	Leave(ctx context.Context, path string)
	// Close is called by Client.Close.
	Close()
}

// A fixedPath is a Destination that never changes.
type fixedPath string

func (p fixedPath) Path() string                { return string(p) }
func (fixedPath) Leave(context.Context, string) {}
func (fixedPath) Close()                        {}

// atSocket calls open with the path of the node, and again with the next path of the Destination if the node has stopped.
func atSocket[T any](ctx context.Context, c *Client, open func(path string) (T, error)) (T, error) {
	path := c.Path()
	result, err := open(path)
	if !IsRefused(err) && !errors.Is(err, os.ErrNotExist) {
		return result, err
	}
	c.to.Leave(ctx, path)
	if next := c.Path(); next != path {
		return open(next)
	}
	return result, err
}

const (
	// queueTimeout limits the wait for room in the queue of a socket. It exceeds the default timeout of a call, 10 s.
	queueTimeout = 30 * time.Second
	// queueInterval lets 2,560 connections a second through a queue of 128.
	queueInterval = 50 * time.Millisecond
)

var errQueueFull = errors.New("too many connections are waiting for the node")

// Dial connects to a socket or to the port of a token file. It waits while the queue of the socket is full.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	for {
		conn, err := DialOnce(ctx, path)
		if !errors.Is(err, errQueueFull) {
			return conn, err
		}
		if !deadline.Sleep(ctx, queueInterval) {
			return nil, fmt.Errorf("dial %s: %w: %w", path, err, ctx.Err())
		}
	}
}

// DialOnce is Dial without the wait.
func DialOnce(ctx context.Context, path string) (net.Conn, error) {
	var d net.Dialer
	if filepath.Ext(path) != TokenExt {
		conn, err := d.DialContext(ctx, "unix", path)
		if err != nil && tunnel.IsQueueFull(path, err) {
			return nil, errQueueFull
		}
		return conn, err
	}
	file, err := ReadTokenFile(path)
	if err != nil {
		return nil, err
	}
	return d.DialContext(ctx, "tcp", file.Address)
}

// ReadTokenFile returns an error if the file has another format.
func ReadTokenFile(path string) (TokenFile, error) {
	var file TokenFile
	data, err := os.ReadFile(path)
	if err != nil {
		return file, err
	}
	if err := json.Unmarshal(data, &file); err != nil {
		return file, fmt.Errorf("%s: not a token file: %w", path, err)
	}
	return file, nil
}
