package tunnel

import (
	"errors"
	"testing"

	"kith/node"
	"kith/port"
)

func TestMemberLimit(t *testing.T) {
	for _, test := range []struct{ set, each, total int }{{0, 1024, 4096}, {2, 2, 4096}, {2000, 2000, 8000}} {
		limit := memberLimit(test.set)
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
	limit := memberLimit(1)
	if err := limit.take(node.ID{1}); err != nil {
		t.Fatal(err)
	}
	limit.release(node.ID{1})
	if len(limit.byCaller) > 0 {
		t.Errorf("without connections, the limit has %v", limit.byCaller)
	}
}
