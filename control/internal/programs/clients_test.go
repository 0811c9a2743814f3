package programs

import (
	"net"
	"testing"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/node"
)

// groupOfPrograms returns a port whose programs never read.
func groupOfPrograms(t *testing.T, n int) *portGroup {
	conn, _ := net.Pipe()
	t.Cleanup(func() { conn.Close() })
	g := new(portGroup)
	var programs []*programPort
	for range n {
		programs = append(programs, &programPort{conn: &programConn{out: frames.NewWriter(conn)}})
	}
	g.set(programs)
	return g
}

// fill admits messages of a client until one has to wait.
func fill(g *portGroup, number uint64, weight int) (all []delivery) {
	for d := g.admit(clientID{number: number}, weight); d.port != nil; d = g.admit(clientID{number: number}, weight) {
		all = append(all, d)
	}
	return all
}

func TestClients_NoneFillsTheWindow(t *testing.T) {
	g := groupOfPrograms(t, 1)
	if n := len(fill(g, 0, minWeight)); n != maxUnanswered {
		t.Errorf("a single client has %d messages, want %d", n, maxUnanswered)
	}
	for number := range uint64(1000) {
		if len(fill(g, 1+number, minWeight)) == 0 {
			t.Fatalf("%d stuck clients leave no room for another one", 1+number)
		}
	}
	for number := range uint64(maxBusyClients) {
		fill(g, 2000+number, minWeight)
	}
	if n := g.UnconfirmedMessages(); n != maxBusyClients {
		t.Errorf("the program has %d messages, want %d", n, maxBusyClients)
	}
	if n := len(fill(groupOfPrograms(t, 1), 0, admin.MaxMessage)); n*admin.MaxMessage > sendWindow/2 {
		t.Errorf("a client has %d messages of %d bytes, want at most %d bytes", n, admin.MaxMessage, sendWindow/2)
	}
}

func TestClients_StayWithOneProgram(t *testing.T) {
	g := groupOfPrograms(t, 2)
	id := clientID{node.ID{1}, 1}
	first := g.admit(id, minWeight)
	if other := g.admit(clientID{node.ID{1}, 2}, minWeight); other.port == first.port || other.client.number == first.client.number {
		t.Error("the second client has the program or the number of the first")
	}
	first.client.release(first)
	var last delivery
	for i := range 3 {
		if last = g.admit(id, minWeight); last.port != first.port {
			t.Fatalf("message %d goes to another program", i)
		}
		if i < 2 {
			last.client.release(last)
		}
	}
	first.port.beginDrain()
	if d := g.admit(id, minWeight); d.port != nil {
		t.Error("a message is passed on while a program that drains has the one before it")
	}
	last.client.release(last)
	if d := g.admit(id, minWeight); d.port == nil || d.port == first.port {
		t.Error("the client has not moved to the other program")
	}
}

func TestClients_ForgetsOnlyIdleOnes(t *testing.T) {
	g := groupOfPrograms(t, 1)
	stuck := g.admit(clientID{}, minWeight)
	for number := range uint64(10 * minSweep) {
		d := g.admit(clientID{number: 1 + number}, minWeight)
		d.client.release(d)
	}
	if n := len(g.clients.byID); n > 3*minSweep {
		t.Errorf("the port remembers %d clients, want at most %d", n, 3*minSweep)
	}
	if d := g.admit(clientID{}, minWeight); d.client != stuck.client {
		t.Error("a client with an unanswered message was forgotten")
	}
}
