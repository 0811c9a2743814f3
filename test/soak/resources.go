//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"kith/test/soak/internal/liveheap"
)

// A usage is what a process holds.
type usage struct {
	memory      int // bytes of heap and stacks after a garbage collection
	descriptors int
}

func (u usage) String() string {
	return fmt.Sprintf("%.2f MiB and %d descriptors", float64(u.memory)/(1<<20), u.descriptors)
}

// measuresMemory reports whether the members run the command of internal/kith, which alone reports its heap.
func measuresMemory() bool { return *command == "" }

func (g *generation) measure() (u usage, err error) {
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", g.process.Pid))
	u.descriptors = len(files)
	if err != nil || !measuresMemory() {
		return u, err
	}
	u.memory, err = liveheap.Read(g.member.heapSocket(), *patience)
	if err != nil {
		return u, fmt.Errorf("measure the heap of %v: %w", g, err)
	}
	return u, nil
}

func (s *soak) permanent() []*member { return slices.DeleteFunc(slices.Clone(s.members), stoppable) }

func (s *soak) measureIdle() (err error) {
	for _, m := range s.permanent() {
		m.current.http.CloseIdleConnections()
		if m.idle, err = m.current.measure(); err != nil {
			return err
		}
	}
	return nil
}

// sample measures the permanent members, and counts the carriers of their sessions. The cluster has just recovered,
// so it has the same members and long connections in each sample.
func (s *soak) sample() error {
	for _, m := range s.permanent() {
		u, err := m.current.measure()
		if err != nil {
			return err
		}
		m.samples = append(m.samples, u)
		s.journal.Printf("  %s has %v", m.name, u)
		var doc struct{ Peers []struct{ Carrier string } }
		if err := m.current.get("peers", &doc); err != nil {
			return err
		}
		for _, p := range doc.Peers {
			s.count("sessions after recoveries: "+p.Carrier, 1)
		}
	}
	return nil
}

const (
	// minSamples is the number of samples that a trend needs: each quarter has had about one fault of each kind.
	minSamples = 40
	// spareDescriptors allows for four sessions that change between QUIC and TCP, and one short connection.
	spareDescriptors = 5
	// spareMemory allows for bounded tables that take days to fill, such as those of events and dead members.
	spareMemory = 1 << 20
)

// quarters returns the median of each quarter of the samples. A median ignores the peaks that outages cause.
func quarters(samples []usage) (q [4]usage) {
	for i := range q {
		var memory, descriptors []int
		for _, u := range samples[i*len(samples)/4 : (i+1)*len(samples)/4] {
			memory, descriptors = append(memory, u.memory), append(descriptors, u.descriptors)
		}
		slices.Sort(memory)
		slices.Sort(descriptors)
		if n := len(memory); n > 0 {
			q[i] = usage{memory[n/2], descriptors[n/2]}
		}
	}
	return q
}

// growth compares the last quarter with the second. In the first one, buffers and tables reach their working size.
func growth(samples []usage) error {
	q := quarters(samples)
	if q[3].memory > q[1].memory+spareMemory || q[3].descriptors > q[1].descriptors+spareDescriptors {
		return violation("grows from %v to %v", q[1], q[3])
	}
	return nil
}

// judgeResources runs after the traffic has stopped.
func (s *soak) judgeResources() (err error) {
	resumed, enough := 0, len(s.members[0].samples) >= minSamples
	for _, m := range s.permanent() {
		var st status
		err = errors.Join(err, m.current.get("status", &st), s.awaitIdle(m))
		resumed += st.Connections.Resumed
		q := quarters(m.samples)
		s.note("%s by quarter: %v; %v; %v; %v", m.name, q[0], q[1], q[2], q[3])
		if e := growth(m.samples); e != nil && enough {
			err = errors.Join(err, fmt.Errorf("%s: %w", m.name, e))
		}
	}
	s.count("connections: resumptions at permanent members", resumed)
	if !measuresMemory() {
		s.note("Memory is NOT JUDGED: the command of -kith does not report its heap.")
	}
	if !enough {
		s.note("The trend is NOT JUDGED: it needs %d faults.", minSamples)
	} else if resumed == 0 && *only == "" {
		err = errors.Join(err, errors.New("no connection was resumed, so the faults have had no effect"))
	}
	return err
}

// awaitIdle waits until a node has no more descriptors than before the traffic, apart from one session for each peer.
func (s *soak) awaitIdle(m *member) error {
	return s.await(m.name+" keeps descriptors", func() error {
		m.current.http.CloseIdleConnections()
		u, err := m.current.measure()
		if err == nil && u.descriptors > m.idle.descriptors+len(s.members)-1 {
			return fmt.Errorf("it had %d before the traffic, and has %d after it", m.idle.descriptors, u.descriptors)
		}
		s.note("%s has %d descriptors after the traffic, and had %d before it.", m.name, u.descriptors, m.idle.descriptors)
		return err
	})
}

// cpuTime returns the CPU time of this process and of those that have exited.
func cpuTime() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		_ = syscall.Getrusage(who, &u) // fails only for invalid arguments
		sum += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return sum
}
