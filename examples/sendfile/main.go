// Command sendfile sends a file to a node of which it knows only the ID. Both can be behind routers.
//
//	go run kith/examples/sendfile enode://… >copy            prints its ID, and receives one file
//	go run kith/examples/sendfile -to ID enode://… <file     sends it
//
// The arguments are the lines that kith relay has printed. Only the node with the ID can read the file, and the
// transfer continues when an address changes or the path becomes direct. The receiver accepts the first sender, whose
// ID it prints; p2p.Server.Admit would select one.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

const (
	filePort = 1
	timeout  = time.Minute // for connecting, and for an outage
)

func main() {
	listen := flag.String("listen", ":0", "the `address` for direct connections")
	to := flag.String("to", "", "send standard input to the node with this `ID`")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelWarn)
	if err := run(*listen, *to, flag.Args(), os.Stdin, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "sendfile:", err)
		os.Exit(1)
	}
}

func run(listen, to string, relays []string, in io.Reader, out, notes io.Writer) error {
	if len(relays) == 0 {
		return errors.New("pass the line that kith relay has printed")
	}
	network := new(mesh.Network)
	for _, line := range relays {
		relay, err := node.Parse(line)
		if err != nil {
			return err
		}
		network.Relays = append(network.Relays, relay)
	}
	key, err := crypto.GenerateKey()
	if err != nil {
		return err
	}
	mux := &port.Mux{ResumeTimeout: timeout}
	srv := &p2p.Server{PrivateKey: key, ListenAddr: listen, Protocols: []p2p.Protocol{mux.Protocol()}, Mesh: network}
	if err := srv.Start(); err != nil {
		return err
	}
	if to != "" {
		err = send(mux, srv, to, in)
	} else {
		err = receive(mux, network, srv.Self(), out, notes)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return errors.Join(err, mux.Drain(ctx), srv.Close(), mux.Close()) // Drain lets the result reach the other side
}

// send returns nil only if the receiver has written everything.
func send(mux *port.Mux, srv *p2p.Server, to string, in io.Reader) error {
	id, err := node.ParseID(to)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := mux.Dial(ctx, srv, &node.Node{ID: id}, 0, filePort)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.Copy(conn, in); err != nil {
		return errors.Join(err, conn.Reset()) // Close would look like the end of the file
	}
	if err := conn.CloseWrite(); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, conn); err != nil { // until the receiver closes the connection
		return err
	}
	return conn.Wait(context.Background())
}

func receive(mux *port.Mux, network *mesh.Network, self *node.Node, out, notes io.Writer) error {
	ln, err := mux.Listen(filePort, "file")
	if err != nil {
		return err
	}
	defer ln.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := network.Wait(ctx); err != nil { // until the ID can be dialled
		return err
	}
	fmt.Fprintln(notes, "send with -to", self.ID.Hex())
	conn, err := ln.Accept()
	if err != nil {
		return err
	}
	size, err := io.Copy(out, conn)
	if err != nil {
		return errors.Join(err, conn.(*port.Conn).Reset())
	}
	fmt.Fprintln(notes, "received", size, "bytes from", conn.RemoteAddr().(port.Addr).Node.ID.Hex())
	return conn.Close()
}
