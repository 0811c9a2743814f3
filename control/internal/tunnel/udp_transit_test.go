package tunnel

import (
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/udpflow"
)

func TestUDPPipe_DropsWhatAnOutageHasDelayed(t *testing.T) {
	type times struct{ sent, arrives int } // in seconds of each side's clock
	for name, c := range map[string]struct {
		all  []times
		want []uint32
	}{
		"an outage":        {[]times{{0, 0}, {1, 25}, {21, 25}, {22, 25}, {26, 26}}, []uint32{0, 22, 26}},
		"two outages":      {[]times{{0, 0}, {1, 11}, {12, 12}, {13, 23}}, []uint32{0, 12}},
		"a slow first one": {[]times{{0, 9}, {10, 10}, {11, 20}}, []uint32{0, 10}},
		"a clock is set":   {[]times{{0, 0}, {1, 61}, {2, 62}, {3, 63}, {4, 70}}, []uint32{0, 2, 3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			go func() {
				defer w.Close()
				start := time.Now()
				for _, d := range c.all {
					var q udpQueue
					q.push(datagram{flow: uint32(d.sent)}, time.Unix(int64(d.sent), 0))
					time.Sleep(time.Until(start.Add(time.Duration(d.arrives) * time.Second)))
					w.Write(q.bytes.Bytes())
				}
			}()
			var got []uint32
			p := newUDPPipe(new(udpflow.Counter))
			err := p.read(r, func(flow uint32, _ [][]byte) { got = append(got, flow) })
			dropped := int(p.counter.Dropped[udpflow.NoConnection].Load())
			if !errors.Is(err, io.EOF) || !slices.Equal(got, c.want) || dropped != len(c.all)-len(c.want) {
				t.Errorf("%s: received %v, dropped %d, %v; want %v", name, got, dropped, err, c.want)
			}
		})
	}
}
