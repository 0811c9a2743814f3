package mtls

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestReceiveSeen_RepeatedAndTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &session{t: new(Transport), conn: &quicCarrier{sock: &socket{listening: true}}}
		calls := 0
		s.WatchOutside(func() { calls++ })
		var last netip.AddrPort
		for i := range byte(200) {
			last = netip.AddrPortFrom(netip.AddrFrom4([4]byte{203, 0, 113, i}), 38080)
			s.receiveSeen(appendAddr(nil, last))
			time.Sleep(10 * time.Millisecond)
		}
		if calls != 2 {
			t.Errorf("200 frames in 2 s have caused %d calls, want 2", calls)
		}
		for size := range 6 {
			s.receiveSeen(make([]byte, size))
		}
		if got := s.Outside(); got != last {
			t.Errorf("Outside = %v, want %v", got, last)
		}
	})
}
