package admin

import (
	"testing"
	"time"

	"kith/cluster"
)

func TestPeriod(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90d": 90 * 24 * time.Hour, "1h30m": 90 * time.Minute, "never": cluster.NeverExpires, "36500d": maxDays * 24 * time.Hour,
		"": 0, "0d": 0, "-1h": 0, "-1d": 0, "5": 0, "1.5d": 0, "36501d": 0, "213504d": 0, "1ms": 0,
	} {
		var p, again Period
		if err := p.UnmarshalText([]byte(text)); time.Duration(p) != want || (err == nil) != (want != 0) {
			t.Errorf("UnmarshalText(%q) = %v, %v, want %v", text, p, err, want)
		}
		if _ = again.UnmarshalText([]byte(p.String())); again != p {
			t.Errorf("%v is read back as %v", p, again)
		}
	}
}
