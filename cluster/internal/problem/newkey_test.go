package problem

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"kith/cert"
)

func TestNewKey(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		name              string
		left              time.Duration // of 90 days
		filesErr, revoked error
		want              []Kind
	}{
		{"just rotated", 30 * day, cert.ErrOtherKey, nil, []Kind{Files}},
		{"a tenth is left", 9 * day, cert.ErrOtherKey, nil, []Kind{NewKey, Certificate}},
		{"expired", -day, cert.ErrOtherKey, nil, []Kind{Certificate, NewKey}},
		{"revoked", 80 * day, cert.ErrOtherKey, errors.New("revoked"), []Kind{Certificate, NewKey}},
		{"damaged files", day, errors.New("no certificate"), nil, []Kind{Certificate, Files}},
	} {
		var got []Kind
		for _, p := range new(Tracker).Update(view(func(v *View) { v.Leaf, v.FilesErr, v.Revoked = leaf(90*day, c.left), c.filesErr, c.revoked })) {
			got = append(got, p.Kind)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: problems = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestRestartAt_IsSpreadBeforeTheExpiry(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		lifetime, least, most time.Duration
		times                 int // at least, of 100 members
	}{
		{30 * time.Second, restartTime, restartTime, 1},
		{time.Hour, 6 * time.Minute, 12 * time.Minute, 50},
		{90 * day, 9 * day, 18 * day, 50},
		{3650 * day, 15 * day, 30 * day, 50},
	} {
		times := make(map[time.Time]bool)
		for i := range 100 {
			one := leaf(c.lifetime, 0)
			one.Raw = fmt.Append(nil, i)
			at := restartAt(one)
			if times[at] = true; now.Sub(at) < c.least || now.Sub(at) > c.most {
				t.Errorf("lifetime %v: restart %v before the expiry, want %v to %v", c.lifetime, now.Sub(at), c.least, c.most)
			}
		}
		if len(times) < c.times {
			t.Errorf("lifetime %v: %d different times, want at least %d", c.lifetime, len(times), c.times)
		}
	}
}
