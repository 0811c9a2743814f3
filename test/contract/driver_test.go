//go:build unix

package contract

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"kith/cluster"
	"kith/cluster/errcode"
	"kith/port"
	"kith/topic"
)

// A driver is the driver of Go. The peer is one too, inside the test's process.
type driver struct {
	node     *cluster.Node
	note     func(string)
	released chan struct{}
	closing  chan struct{}
	tasks    sync.WaitGroup

	subscription atomic.Pointer[topic.Subscription] // the latest

	mu      sync.Mutex // protects the fields below
	clients map[string]*port.Client
	cancel  context.CancelFunc // of the latest request
}

// runDriver is the main function of the program in Go.
func runDriver(name, config string) error {
	conf, err := cluster.FromJSON([]byte(config))
	if err != nil {
		return err
	}
	d, err := startDriver(conf.Node(), name, func(text string) { fmt.Println(text) })
	if err != nil {
		return err
	}
	d.note("ready")
	<-d.closing
	ctx, cancel := context.WithTimeout(context.Background(), conf.DrainTimeout)
	defer cancel()
	d.note(strings.TrimSpace("closed " + resultOf(nil, d.node.Shutdown(ctx)).Code))
	return nil
}

func startDriver(n *cluster.Node, name string, note func(string)) (*driver, error) {
	d := &driver{node: n, note: note, released: make(chan struct{}, 1), closing: make(chan struct{}), clients: map[string]*port.Client{}}
	service := func(number uint16) string { return fmt.Sprint(name, "-", number) }
	ln, err := n.Listen(streamPort, service(streamPort))
	errs := []error{err, n.Handle(ordersPort, service(ordersPort), port.Request, port.JSONHandler(d.obey))}
	for number, mode := range map[uint16]port.Mode{requestPort: port.Request, sendPort: port.Send, unreliablePort: port.Unreliable} {
		errs = append(errs, n.Handle(number, service(number), mode, port.HandlerFunc(d.perform)))
	}
	if err := errors.Join(append(errs, n.Start())...); err != nil {
		return nil, err
	}
	d.tasks.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			d.tasks.Go(func() { d.converse(c.(*port.Conn)) })
		}
	})
	return d, nil
}

func pad(text string, size int) []byte {
	return []byte(text + strings.Repeat(" ", max(size-len(text), 0)))
}

func (d *driver) perform(ctx context.Context, m *port.Message) ([]byte, error) {
	var a act
	if err := json.Unmarshal(m.Data, &a); err != nil {
		return nil, err
	}
	expected := &port.Error{Code: 404, Message: a.Text}
	switch a.Do {
	case "reply":
		return pad(a.Text, a.Size), nil
	case "note":
		d.note(a.Text)
	case "bug", "cancelled", "unusual":
		misbehave(a)
	case "expected":
		return nil, expected
	case "group":
		return nil, errors.Join(expected)
	case "refuse":
		return nil, port.ErrBusy
	case "nested":
		return d.call(ctx, order{Do: "request", Peer: "peer", Port: requestPort, Data: act{Do: "refuse"}.String()})
	case "describe":
		_, limited := ctx.Deadline()
		d.note(fmt.Sprintf("%s [%s] %t", m.Caller, m.Header["tenant"], limited))
	case "memory":
		d.note(a.Text)
		return m.Data[:cap(m.Data)], nil
	case "destroy":
		d.note(a.Text)
		clear(m.Data[:cap(m.Data)])
	case "sleep":
		d.note("sleeping")
		time.Sleep(time.Duration(a.Size) * time.Millisecond)
	case "wait":
		d.note("waiting")
		select {
		case <-d.released:
			d.note("released")
		case <-ctx.Done():
			d.note("cancelled")
			return nil, ctx.Err()
		}
	}
	return nil, nil
}

func misbehave(a act) {
	if a.Do == "cancelled" {
		runtime.Goexit()
	}
	if a.Do == "unusual" {
		panic(struct{}{})
	}
	panic(string(pad(a.Text, a.Size)))
}

// converse knows only "reply" and the acts that read, because Go has no handlers of connections.
func (d *driver) converse(c *port.Conn) {
	defer c.Close()
	var a act
	err := json.NewDecoder(c).Decode(&a)
	if err == io.EOF {
		d.note("empty")
		return
	}
	if err == nil {
		_, err = c.Write([]byte("?"))
	}
	if err == nil && a.Do == "reply" {
		if _, err = c.Write([]byte(a.Text)); err == nil {
			return
		}
	}
	if err == nil && a.Do == "end, read" {
		err = c.CloseWrite()
	}
	data, errRead := io.ReadAll(c)
	if err != nil || errRead != nil {
		d.note("reset")
		return
	}
	d.note(strings.Join(strings.Fields(string(data)), " ") + " complete")
}

func (d *driver) obey(_ context.Context, o order) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(o.Timeout)*time.Millisecond)
	defer cancel()
	d.mu.Lock()
	switch o.Do {
	case "request":
		d.cancel = cancel
	case "cancel":
		d.cancel()
	}
	d.mu.Unlock()
	return resultOf(d.call(ctx, o)), nil
}

func (d *driver) call(ctx context.Context, o order) ([]byte, error) {
	ctx, data := port.WithHeader(ctx, o.Header), pad(o.Data, o.Size)
	switch o.Do {
	case "request":
		c, err := d.client(ctx, o)
		if err != nil {
			return nil, err
		}
		return c.Request(ctx, data)
	case "send", "send each":
		for n := range o.Count {
			if err := d.send(ctx, o, pad(strings.ReplaceAll(o.Data, "#", strconv.Itoa(n)), o.Size)); err != nil {
				return nil, err
			}
			if o.Do == "send each" {
				d.note(strconv.Itoa(n))
			}
		}
	case "subscribe":
		return nil, d.subscribe(o.Key)
	case "unsubscribe":
		return nil, d.subscription.Load().Close()
	case "upload":
		return nil, d.upload(ctx, o)
	case "flood":
		return d.flood(ctx, o)
	case "dial":
		c, err := d.node.Dial(ctx, net.JoinHostPort(o.Peer, fmt.Sprint(o.Port)))
		if err != nil {
			return nil, err
		}
		return nil, c.Close()
	case "publish":
		return nil, d.node.Topics().Publish(ctx, o.Key, data)
	case "set":
		return nil, d.node.SetMeta(o.Key, data)
	case "flush":
		return nil, d.flush(ctx)
	case "mistake":
		return nil, d.mistake(o.How)
	case "release":
		d.released <- struct{}{}
	case "close":
		close(d.closing)
	case "exit":
		os.Exit(0)
	case "crash":
		go misbehave(act{Text: "planned"})
	}
	return nil, nil
}

func (d *driver) mistake(how string) error {
	if how == "unknown mode" {
		return d.node.Handle(9, "nine", 7, port.HandlerFunc(d.perform))
	}
	return d.node.Handle(requestPort, "again", port.Request, port.HandlerFunc(d.perform))
}

func (d *driver) subscribe(pattern string) error {
	sub, err := d.node.Topics().Subscribe(pattern)
	if err != nil {
		return err
	}
	d.subscription.Store(sub)
	d.tasks.Go(func() {
		defer d.note("ended")
		for m, err := range sub.Messages(context.Background()) {
			if _, isGap := errors.AsType[*topic.GapError](err); isGap {
				d.note("gap")
			} else if err == nil {
				d.note(fmt.Sprintf("%s %s %s", m.Topic, m.Publisher, m.Data))
			}
		}
	})
	return nil
}

func (d *driver) client(ctx context.Context, o order) (c *port.Client, err error) {
	key := fmt.Sprint(o.Peer, ":", o.Port)
	d.mu.Lock()
	c = d.clients[key]
	d.mu.Unlock()
	if c != nil {
		return c, nil
	}
	if c, err = d.node.ConnectTo(ctx, o.Peer, o.Port); err == nil {
		d.mu.Lock()
		d.clients[key] = c
		d.mu.Unlock()
	}
	return c, err
}

func (d *driver) send(ctx context.Context, o order, data []byte) error {
	switch s := d.node.Service(fmt.Sprint(o.Peer, "-", o.Port)); o.How {
	case "service":
		return s.Send(ctx, data)
	case "all":
		return s.SendAll(ctx, data)
	}
	c, err := d.client(ctx, o)
	if err != nil {
		return err
	}
	return c.Send(ctx, data)
}

func (d *driver) flush(ctx context.Context) error {
	var flushes []func(context.Context) error
	d.mu.Lock()
	for _, c := range d.clients {
		flushes = append(flushes, c.Flush)
	}
	d.mu.Unlock()
	for _, s := range d.node.Services() {
		flushes = append(flushes, s.Flush)
	}
	var errs []error
	for _, flush := range flushes {
		errs = append(errs, flush(ctx))
	}
	return errors.Join(errs...)
}

func (d *driver) upload(ctx context.Context, o order) error {
	c, err := d.open(ctx, o)
	if err != nil {
		return err
	}
	_, err = c.Write([]byte("half"))
	switch o.How {
	case "end":
		return errors.Join(err, c.CloseWrite(), c.Wait(ctx), c.Close())
	case "end, leave":
		return errors.Join(err, c.CloseWrite(), c.Close())
	case "reset":
		return errors.Join(err, c.Reset())
	case "read, leave":
		_, errRead := io.ReadAll(c)
		return errors.Join(err, errRead, c.Close())
	case "close", "throw": // as after defer c.Close()
		return errors.Join(err, c.Close())
	}
	return err
}

func (d *driver) flood(ctx context.Context, o order) ([]byte, error) {
	c, err := d.node.Dial(ctx, net.JoinHostPort(o.Peer, fmt.Sprint(o.Port)))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for _, err := c.Write([]byte(o.Data)); err == nil; {
			_, err = c.Write(pad("", 100_000))
		}
	})
	if o.How == "read afterwards" {
		writing.Wait()
	}
	reply, err := io.ReadAll(c)
	if errors.Is(err, syscall.ECONNRESET) {
		return reply, nil
	}
	return reply, err
}

// open returns a connection whose handler has received the act in o.Data.
func (d *driver) open(ctx context.Context, o order) (*port.Conn, error) {
	c, err := d.node.Dial(ctx, net.JoinHostPort(o.Peer, fmt.Sprint(o.Port)))
	if err != nil {
		return nil, err
	}
	if _, err = c.Write([]byte(o.Data)); err == nil {
		_, err = io.ReadFull(c, make([]byte, 1))
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c.(*port.Conn), nil
}

func resultOf(data []byte, err error) result {
	if err == nil {
		return result{Data: string(data)}
	}
	class := errcode.Of(err)
	r := result{Code: class.Socket, Message: err.Error(), NotRun: class.NotRun}
	switch {
	case errors.Is(err, context.Canceled):
		r.Code = "cancelled"
	case class.Socket == "EFAILED":
		r.Code = cmp.Or(class.Script, "none")
	}
	if e, ok := errors.AsType[*port.Error](err); ok {
		r.AppCode = e.Code
	}
	if e, ok := errors.AsType[*port.RemoteError](err); ok {
		r.HandlerMessage = e.Message
	}
	if e, ok := errors.AsType[*port.UnconfirmedError](err); ok {
		r.Unconfirmed = e.Messages
	}
	return r
}
