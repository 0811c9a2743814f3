package tunnel

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"kith/node"
	"kith/port"
)

func TestMemberLimit(t *testing.T) {
	for _, test := range []struct{ set, each, total int }{{0, 1024, 4096}, {2, 2, 4096}, {2000, 2000, 8000}} {
		limit := memberLimit(test.set, &filePool{free: 1 << 20})
		fill := func(caller node.ID) (n int) {
			for ; limit.take(caller) == nil; n++ {
			}
			return n
		}
		first := node.ID{0xff, 0xff}
		total := fill(first)
		if total != test.each {
			t.Errorf("with %d, one member opens %d connections, want %d", test.set, total, test.each)
		}
		for i := range 5000 {
			total += fill(node.ID{byte(i >> 8), byte(i)})
		}
		if err := limit.take(node.ID{0xfe}); total != test.total || !errors.Is(err, port.ErrBusy) {
			t.Errorf("with %d, all members open %d connections and then get %v, want %d and busy", test.set, total, err, test.total)
		}
		limit.release(first)
		if n := fill(first); n != 1 {
			t.Errorf("with %d, a closed connection makes room for %d, want 1", test.set, n)
		}
	}
}

func TestMemberLimit_ForgetsCallers(t *testing.T) {
	limit := memberLimit(1, &filePool{free: 1})
	if err := limit.take(node.ID{1}); err != nil {
		t.Fatal(err)
	}
	limit.release(node.ID{1})
	if len(limit.byCaller)+len(limit.files.held) > 0 {
		t.Errorf("without connections, the limit has %v, and its pool %v", limit.byCaller, limit.files.held)
	}
}

func TestLimit_LeavesOpenFilesToOthers(t *testing.T) {
	files := &filePool{free: 512}
	exposed, other, forward := memberLimit(0, files), memberLimit(0, files), &connLimit{total: MaxConns, files: files}
	for i, test := range []struct {
		limit  *connLimit
		caller node.ID
		want   int
	}{{exposed, node.ID{1}, 256}, {forward, node.ID{}, 128}, {exposed, node.ID{2}, 64}, {other, node.ID{3}, 32}} {
		n := 0
		for ; test.limit.take(test.caller) == nil; n++ {
		}
		err := test.limit.take(test.caller)
		if n != test.want || !errors.Is(err, port.ErrBusy) || !strings.Contains(err.Error(), "open files") {
			t.Fatalf("caller %d opens %d connections and then gets %v, want %d and busy for open files", i, n, err, test.want)
		}
	}
	exposed.release(node.ID{1})
	if files.free != 33 {
		t.Errorf("after a connection has closed, %d files are free, want 33", files.free)
	}
}

// The visitors are the zero ID at the node with the forwards, and that member at the node with the ports.
func TestLimit_ManyFloodedListenersLeaveFilesToMembers(t *testing.T) {
	for _, visitors := range []node.ID{{}, {1}} {
		files := &filePool{free: 512}
		for range 100 {
			for flooded := memberLimit(0, files); flooded.take(visitors) == nil; {
			}
		}
		n := 0
		for exposed := memberLimit(0, files); exposed.take(node.ID{2}) == nil; n++ {
		}
		if n != 512/5/2 {
			t.Errorf("beside 100 listeners that %v floods, a member opens %d connections, want half of a fifth of 512", visitors, n)
		}
	}
}

// A failedConn keeps the error of Fail.
type failedConn struct {
	Conn
	err error
}

func (c *failedConn) Fail(err error) { c.err = err }

func TestTo_IsBusyWithoutOpenFiles(t *testing.T) {
	for cause, wantBusy := range map[error]bool{
		os.NewSyscallError("socket", syscall.EMFILE):        true,
		&net.DNSError{Err: "no such host"}:                  false,
		os.NewSyscallError("connect", syscall.ECONNREFUSED): false,
	} {
		c := new(failedConn)
		To(func(context.Context) (Conn, error) { return nil, &net.OpError{Op: "dial", Err: cause} }, nil)(t.Context(), c)
		if c.err == nil || errors.Is(c.err, port.ErrBusy) != wantBusy {
			t.Errorf("after %v, the caller gets %v; want busy: %t", cause, c.err, wantBusy)
		}
	}
}
