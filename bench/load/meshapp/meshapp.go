//go:build unix

// Package meshapp is the application that cmd/mesh builds with each library. It imports only the standard library,
// because the size of the programs is measured too.
//
//	PROGRAM relay IP         prints the address of the relay
//	PROGRAM serve RELAY      prints its ID as soon as it can be dialled
//	PROGRAM call RELAY ID    prints the ID after the first reply
//
// The program then answers each [Order] on its standard input with an [Answer]. All input and output is JSON.
package meshapp

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"syscall"
	"time"
)

// RequestSize is the size of each request and reply.
const RequestSize = 64

const bufferSize = 64 << 10

// A Library starts a node, which runs until the process exits.
type Library interface {
	Relay(ip string) (addr string, err error)
	// Serve returns each request to its sender, and passes each upload to Receive.
	Serve(relay string) (id string, err error)
	Dial(relay, id string) (Client, error)
}

// A Client is connected to a node that serves.
type Client interface {
	// Request returns the reply, which is valid until the next call.
	Request(data []byte) ([]byte, error)
	Upload() (Stream, error)
	// Carrier returns "tcp", "quic" or "relay".
	Carrier() string
}

// A Stream carries one upload.
type Stream interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Work is what a caller does. Empty means nothing.
type Work string

const (
	Requests Work = "request" // sends one request at a time
	Bulk     Work = "bulk"    // uploads random data
)

// An Order makes a caller work for some time. The other roles accept only the zero Order.
type Order struct {
	Work Work
	Time time.Duration
}

// An Answer describes the program after an Order.
type Answer struct {
	Count   int64         // of the replies, or of the bytes that have arrived
	CPU     time.Duration // user and system time since the start of the process
	Carrier string        // of a caller
}

// Main runs the program until its standard input is closed.
func Main(lib Library, args []string) {
	if err := run(lib, args); err != nil {
		log.Fatal(err)
	}
}

func run(lib Library, args []string) error {
	client, ready, err := start(lib, args)
	if err != nil {
		return err
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	if err := out.Encode(ready); err != nil {
		return err
	}
	for in.More() {
		var o Order
		if err := in.Decode(&o); err != nil {
			return err
		}
		answer, err := obey(client, o)
		if err != nil {
			return err
		}
		if err := out.Encode(answer); err != nil {
			return err
		}
	}
	return nil
}

func start(lib Library, args []string) (c Client, ready string, err error) {
	switch {
	case len(args) == 2 && args[0] == "relay":
		ready, err = lib.Relay(args[1])
	case len(args) == 2 && args[0] == "serve":
		ready, err = lib.Serve(args[1])
	case len(args) == 3 && args[0] == "call":
		if c, err = lib.Dial(args[1], args[2]); err != nil {
			return nil, "", err
		}
		return c, args[2], request(c, random(RequestSize))
	default:
		err = errors.New("want the arguments relay IP, serve RELAY, or call RELAY ID")
	}
	return nil, ready, err
}

func obey(c Client, o Order) (a Answer, err error) {
	switch {
	case c != nil && o.Work == Requests:
		a.Count, err = requests(c, o.Time)
	case c != nil && o.Work == Bulk:
		a.Count, err = upload(c, o.Time)
	case o.Work != "":
		err = fmt.Errorf("this role cannot do the work %q", o.Work)
	}
	if err != nil {
		return a, err
	}
	if c != nil {
		a.Carrier = c.Carrier()
	}
	var u syscall.Rusage
	err = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	a.CPU = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	return a, err
}

func random(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

func request(c Client, data []byte) error {
	reply, err := c.Request(data)
	if err == nil && !bytes.Equal(reply, data) {
		return fmt.Errorf("the reply is %x, want %x", reply, data)
	}
	return err
}

func requests(c Client, d time.Duration) (n int64, err error) {
	data := random(RequestSize)
	for start := time.Now(); n == 0 || time.Since(start) < d; n++ {
		if err := request(c, data); err != nil {
			return 0, err
		}
	}
	return n, nil
}

func upload(c Client, d time.Duration) (sent int64, err error) {
	s, err := c.Upload()
	if err != nil {
		return 0, err
	}
	defer s.Close()
	data := random(bufferSize)
	for start := time.Now(); sent == 0 || time.Since(start) < d; sent += bufferSize {
		if _, err := s.Write(data); err != nil {
			return 0, err
		}
	}
	if err := s.CloseWrite(); err != nil {
		return 0, err
	}
	var arrived int64
	if err := binary.Read(s, binary.BigEndian, &arrived); err != nil {
		return 0, err
	}
	if arrived != sent {
		return 0, fmt.Errorf("%d of %d bytes have arrived", arrived, sent)
	}
	return sent, nil
}

// Receive reads an upload, answers with its size and closes it.
func Receive(s io.ReadWriteCloser) {
	defer s.Close()
	// The structs hide WriteTo and ReadFrom, so that each library copies into the same buffer.
	size, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{s}, make([]byte, bufferSize))
	if err == nil {
		err = binary.Write(s, binary.BigEndian, size)
	}
	if err != nil {
		log.Print("receive an upload: ", err)
	}
}
