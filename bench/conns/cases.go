package conns

import (
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"kith/bench/load"
)

type benchCase struct {
	name    string
	run     func(p *pair) (load.Values, error)
	without []string // systems that are left out
}

var cases = []benchCase{
	{name: "conn/bulk/1", run: bulk(1, 256<<20)},
	{name: "conn/bulk/16", run: bulk(16, 16<<20)},
	{name: "conn/echo/1B", run: pingPong(1)},
	{name: "conn/echo/1KiB", run: pingPong(1 << 10)},
	{name: "conn/mixed/64B", run: besideBulk},
	{name: "conn/idle", run: idle(10_000), without: []string{"tls", "quic"}},
}

// A conn is what the cases need of a connection.
type conn = io.ReadWriteCloser

// A pair is two nodes that run in this process.
type pair struct {
	dial   func() (conn, error)
	accept func() (conn, error)
	stop   func()
}

func (p *pair) connect() (near, far conn, err error) {
	accepted := make(chan error, 1)
	go func() {
		var err error
		far, err = p.accept()
		accepted <- err
	}()
	if near, err = p.dial(); err != nil {
		return nil, nil, err
	}
	return near, far, <-accepted
}

// bulk copies data as io.Copy does, with a buffer of 32 KiB. The CPU time is that of 128 KiB, the bytes
// of a request of 64 KiB and its reply.
func bulk(conns, size int) func(p *pair) (load.Values, error) {
	return func(p *pair) (load.Values, error) {
		var ends [][2]conn
		for range conns {
			near, far, err := p.connect()
			if err != nil {
				return nil, err
			}
			defer near.Close()
			defer far.Close()
			ends = append(ends, [2]conn{near, far})
		}
		before, err := load.Spent()
		if err != nil {
			return nil, err
		}
		began := time.Now()
		var all sync.WaitGroup
		errs := make(chan error, 2*conns)
		for _, e := range ends {
			all.Go(func() { errs <- send(e[0], size) })
			all.Go(func() {
				_, err := io.CopyN(onlyWriter{io.Discard}, e[1], int64(size))
				errs <- err
			})
		}
		all.Wait()
		close(errs)
		for err := range errs {
			if err != nil {
				return nil, err
			}
		}
		took := time.Since(began)
		after, err := load.Spent()
		bytes := float64(conns * size)
		return load.Values{load.Bulk: bytes / 1e6 / took.Seconds(), load.CPU: micros(after.CPU-before.CPU) / bytes * (128 << 10)}, err
	}
}

type onlyWriter struct{ io.Writer } // without ReadFrom, which has a smaller buffer

func send(to io.Writer, size int) error {
	b := make([]byte, 32<<10)
	for ; size > 0; size -= len(b) {
		if _, err := to.Write(b); err != nil {
			return err
		}
	}
	return nil
}

func pingPong(size int) func(p *pair) (load.Values, error) {
	return func(p *pair) (load.Values, error) {
		near, far, err := p.connect()
		if err != nil {
			return nil, err
		}
		defer near.Close()
		defer far.Close()
		go io.Copy(far, far)
		if _, err := exchange(near, size, 2000); err != nil { // warms up
			return nil, err
		}
		before, err := load.Spent()
		if err != nil {
			return nil, err
		}
		const count = 8000
		times, err := exchange(near, size, count)
		if err != nil {
			return nil, err
		}
		after, err := load.Spent()
		return load.Values{load.P50: micros(times[count/2]), load.CPU: micros(after.CPU-before.CPU) / count}, err
	}
}

// exchange returns the sorted round-trip times.
func exchange(c conn, size, count int) ([]time.Duration, error) {
	b := make([]byte, size)
	times := make([]time.Duration, count)
	for i := range times {
		began := time.Now()
		if _, err := c.Write(b); err != nil {
			return nil, err
		}
		if _, err := io.ReadFull(c, b); err != nil {
			return nil, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times, nil
}

func micros(d time.Duration) float64 { return float64(d) / 1e3 }

// besideBulk measures small messages on one connection while another is at full speed.
func besideBulk(p *pair) (load.Values, error) {
	small, echo, err := p.connect()
	if err != nil {
		return nil, err
	}
	large, sink, err := p.connect()
	if err != nil {
		return nil, err
	}
	go io.Copy(echo, echo)
	go send(large, 1<<40)
	received := make(chan int64)
	go func() {
		n, _ := io.Copy(onlyWriter{io.Discard}, sink)
		received <- n
	}()
	began := time.Now()
	times, err := exchange(small, 64, 2000)
	took := time.Since(began)
	for _, c := range []conn{small, echo, large, sink} {
		c.Close()
	}
	n := <-received
	if err != nil {
		return nil, err
	}
	return load.Values{load.P50: micros(times[1000]), load.P99: micros(times[1980]), load.Bulk: float64(n) / 1e6 / took.Seconds()}, nil
}

// idle measures the memory of both ends of connections on which nothing is sent.
func idle(count int) func(p *pair) (load.Values, error) {
	return func(p *pair) (load.Values, error) {
		first, _, err := p.connect()
		if err != nil {
			return nil, err
		}
		defer first.Close()
		before := memory()
		ends := make([]conn, 0, 2*count)
		for range count - 1 {
			near, far, err := p.connect()
			if err != nil {
				return nil, err
			}
			ends = append(ends, near, far)
		}
		after := memory()
		for _, c := range ends {
			c.Close()
		}
		return load.Values{load.Memory: (float64(after) - float64(before)) / float64(count)}, nil
	}
}

func memory() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}
