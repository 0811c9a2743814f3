package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"kith/cluster/internal/config"
)

// A Profile sets how quickly a cluster notices changes, and so how much its members send. All
// members should have the same one.
//
// A field that is 0 has the value of [Fast], but Seeds and Others only if both are 0.
//
// Heartbeat is the interval between heartbeats, and Phi the number of mean intervals without one after which
// an observer considers a member dead. Initial, MaxInterval and Window set how that mean is estimated; Grace
// and Collect how long dead members are listed; Sync, Seeds and Others how member tables are compared.
// [config.Profile] describes each field: go doc kith/cluster/internal/config.Profile.
type Profile = config.Profile

// Fast returns a profile that detects a silent crash within 7.5 seconds and a killed process
// within 2 seconds. An idle member of a cluster of 200 sends 350 bytes a second.
func Fast() Profile {
	p := Seed()
	p.Heartbeat, p.Initial = time.Second, time.Second
	return p
}

// Seed returns the profile with the defaults of P2PNat. It detects a silent crash within half a
// minute. An idle member sends less than 100 bytes a second.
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
