package programs

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"kith/control/internal/frames"
	"kith/port"
)

func TestOperations_Limits(t *testing.T) {
	var o operations
	via := &operation{cancel: func() {}}
	if err := o.begin(1, via); err != nil {
		t.Fatal(err)
	}
	if _, err := o.beginCall(2, new(operation), 1); err != errNotConnected {
		t.Errorf("a call before connect has succeeded: %v", err)
	}
	if !o.setRemote(1, via, &remote{Remote: new(Remote)}) {
		t.Fatal("the connect operation has ended")
	}
	large := &operation{size: maxOutgoing + 1}
	if _, err := o.beginCall(2, large, 1); err != nil {
		t.Errorf("a single large message: %v", err)
	}
	if _, err := o.beginCall(3, &operation{size: 1}, 1); !errors.Is(err, port.ErrBusy) {
		t.Errorf("another message: %v, want busy", err)
	}
	if _, invalid := errors.AsType[*frames.FormatError](o.begin(2, new(operation))); !invalid {
		t.Error("an id was used twice")
	}
	if !o.end(2, large) || o.end(2, large) {
		t.Error("an operation did not end exactly once")
	}
	for id := uint32(2); id <= maxOperations; id++ {
		if _, err := o.beginCall(id, &operation{size: 1}, 1); err != nil {
			t.Fatalf("operation %d: %v", id, err)
		}
	}
	if err := o.begin(maxOperations+1, new(operation)); !errors.Is(err, port.ErrBusy) {
		t.Errorf("one operation too many: %v, want busy", err)
	}
	o.cancel(1)
	if _, err := o.beginCall(maxOperations+1, new(operation), 1); err != errNotConnected {
		t.Errorf("a call after cancel: %v", err)
	}
}

// A program that sends operations but does not read the answers cannot fill the memory of the node.
func TestProgramConn_UnreadAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, program := net.Pipe()
		defer node.Close()
		ctx, cancel := context.WithCancel(t.Context())
		c := &programConn{ctx: ctx, out: frames.NewWriter(node)}
		c.out.Add(frames.Result, 1, nil, make([]byte, frames.Limit))
		ended, written := make(chan error, 1), make(chan error, 1)
		go func() { ended <- c.run(frames.NewReader(node)) }()
		go func() {
			_, err := program.Write([]byte("x"))
			written <- err
		}()
		synctest.Wait()
		if len(written) > 0 {
			t.Error("the node reads although the program does not")
		}
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("run = %v", err)
		}
		program.Close()
		<-written
	})
}

func TestOperations_SpareStreamsHaveTheirOwnLimit(t *testing.T) {
	var o operations
	var id uint32
	fill := func(spare bool, want int) {
		t.Helper()
		for i := range want + 1 {
			id++
			if err := o.begin(id, &operation{cancel: func() {}, spare: spare}); errors.Is(err, port.ErrBusy) != (i == want) {
				t.Fatalf("begin after %d operations with spare %v = %v, want room for %d", i, spare, err, want)
			}
		}
	}
	fill(true, maxOperations)
	fill(false, maxOperations)
	o.cancel(1)
	fill(false, 0)
	fill(true, 1)
}
