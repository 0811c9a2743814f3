package port

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
)

// Every call counts, whether it is measured alone or with others, and the sum of the durations is
// exact.
func TestLatency_CountsEveryCall(t *testing.T) {
	for _, mode := range []Mode{Request, Send} {
		for name, slow := range map[string]float64{"all quick": 0, "few slow": 0.002, "half slow": 0.5, "all slow": 1} {
			t.Run(mode.String()+", "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testLatency(t, mode, slow) })
			})
		}
	}
}

// testLatency calls a port whose handler sleeps for the time in the message, which is at least 64 µs
// for the given share of the calls, and otherwise zero. Unless the share is 0, each thousand ends with ten slow calls.
func testLatency(t *testing.T, mode Mode, slow float64) {
	const calls = 5000
	var m Mux
	handle(t, &m, 1, mode, func(_ context.Context, m *Message) ([]byte, error) {
		time.Sleep(time.Duration(binary.BigEndian.Uint64(m.Data)))
		return nil, nil
	})
	c := connectSelf(t, &m, 1)
	random := seeded.Rand(t, 1)
	var want Latency
	var sum time.Duration
	for i := range calls {
		d := time.Duration(0)
		if random.Float64() < slow || (slow > 0 && i%1000 >= 990) {
			d = 64*time.Microsecond + time.Duration(random.Int64N(int64(time.Second)))
		}
		sum += d
		want[bucket(d)]++
		if err := call(t, c, mode, binary.BigEndian.AppendUint64(nil, uint64(d))); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
	for m.Ports()[0].Stats.Running > 0 {
		time.Sleep(time.Second)
		synctest.Wait()
	}
	got := m.Ports()[0].Stats
	if got.Latency != want || got.Duration != sum {
		t.Errorf("after %d calls: Latency = %v with the sum %v, want %v with %v", calls, got.Latency, got.Duration, want, sum)
	}
}

func call(t *testing.T, c *Client, mode Mode, data []byte) error {
	t.Helper()
	if mode != Request {
		return c.Send(t.Context(), data)
	}
	_, err := c.Request(t.Context(), data)
	return err
}
