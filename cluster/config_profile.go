package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// A Profile sets how quickly a cluster notices changes, and so how much its members send. All
// members should have the same one.
//
// A field that is 0 has the value of [Fast], but Seeds and Others only if both are 0.
type Profile struct {
	// Heartbeat is the interval between heartbeats to a node's observers.
	Heartbeat time.Duration
	// Initial is the interval expected of a member before enough heartbeats have been measured.
	Initial time.Duration
	// MaxInterval is the most that one interval counts for in the mean.
	MaxInterval time.Duration
	// Window is the number of intervals remembered for each member.
	Window int
	// Phi is the number of mean intervals without a heartbeat after which an observer considers a
	// member dead. The member is dead once its observers agree.
	Phi float64
	// Grace is how long a dead member stays in the list of members.
	Grace time.Duration
	// Collect is the interval at which such members are removed.
	Collect time.Duration
	// Sync is the timeout for exchanging member tables.
	Sync time.Duration
	// Seeds and Others are the most seeds and other members with which a node compares its member
	// table in each round, besides its heartbeats.
	Seeds, Others int
}

// Fast returns a profile that detects a silent crash within 7.5 seconds and a killed process
// within 2 seconds. An idle member sends about 680 bytes a second, with all headers.
func Fast() Profile {
	p := Seed()
	p.Heartbeat, p.Initial = time.Second, time.Second
	return p
}

// Seed returns the profile with the defaults of P2PNat. It detects a silent crash within half a
// minute. An idle member sends a fifth of the heartbeats of [Fast].
func Seed() Profile {
	return Profile{
		Heartbeat: 5 * time.Second, Initial: 5 * time.Second, MaxInterval: 10 * time.Second,
		Window: 1000, Phi: 8, Grace: 30 * time.Second, Collect: 30 * time.Second, Sync: 5 * time.Second,
		Seeds: 1, Others: 1,
	}
}

func withDefaults(p Profile) Profile {
	f := Fast()
	if p.Seeds != 0 || p.Others != 0 {
		f.Seeds, f.Others = p.Seeds, p.Others
	}
	return Profile{
		Heartbeat: cmp.Or(p.Heartbeat, f.Heartbeat), Initial: cmp.Or(p.Initial, f.Initial), MaxInterval: cmp.Or(p.MaxInterval, f.MaxInterval),
		Window: cmp.Or(p.Window, f.Window), Phi: cmp.Or(p.Phi, f.Phi), Grace: cmp.Or(p.Grace, f.Grace),
		Collect: cmp.Or(p.Collect, f.Collect), Sync: cmp.Or(p.Sync, f.Sync),
		Seeds: f.Seeds, Others: f.Others,
	}
}

func checkProfile(p Profile) error {
	f := withDefaults(p)
	switch {
	case f.Heartbeat < 0 || f.Initial < 0 || f.Window < 0 || f.Grace < 0 || f.Collect < 0 || f.Sync < 0 || f.Seeds < 0 || f.Others < 0:
		return errors.New("cluster: start: a field of Profile is negative")
	case !(f.Phi >= 1): // also rejects NaN
		return fmt.Errorf("cluster: start: Profile: Phi is %v, must be at least 1", f.Phi)
	case f.Heartbeat >= f.MaxInterval:
		return fmt.Errorf("cluster: start: Profile: Heartbeat is %v, must be less than MaxInterval, %v", f.Heartbeat, f.MaxInterval)
	case f.Initial > f.MaxInterval:
		return fmt.Errorf("cluster: start: Profile: Initial is %v, must not be more than MaxInterval, %v", f.Initial, f.MaxInterval)
	}
	return nil
}
