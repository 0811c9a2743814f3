package doctor

import (
	"strings"
	"testing"

	"kith/internal/bbr"
)

func TestCheckBBR(t *testing.T) {
	for _, c := range []struct {
		algorithm string
		err       error
		want      string
	}{
		{"bbr", nil, "use BBR"},
		{"dctcp", nil, "keep dctcp"},
		{"cubic", bbr.ErrNotLoaded, "modprobe tcp_bbr"},
		{"cubic", bbr.ErrNotAllowed, "add bbr"},
		{"", bbr.ErrNotLinux, "remove the key"},
	} {
		if got := checkBBR(c.algorithm, c.err); got.OK != (c.err == nil) || !strings.Contains(got.Found+got.Do, c.want) {
			t.Errorf("checkBBR(%q, %v) = %+v, want %q", c.algorithm, c.err, got, c.want)
		}
	}
}
