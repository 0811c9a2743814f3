//go:build linux

package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

func TestMain(m *testing.M) {
	playRole()
	os.Exit(m.Run())
}

// The lower limits hold however slow the machine is, as long as each member sends one probe.
func TestMeasure(t *testing.T) {
	tier.Slow(t)
	c, err := measure(t.Context(), plan{Members: 2, Time: 3 * time.Second}, hashicorp, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if c.Datagrams <= 0 || c.Packets <= 0 || c.Bytes < 28*c.Packets || c.WakeUps <= 0 || c.CPU <= 0 {
		t.Errorf("cost = %+v, want packets with headers, wake-ups and CPU time", c)
	}
}

func TestMissedTargets(t *testing.T) {
	good := cost{Bytes: 690, Packets: 7, WakeUps: 80, Sessions: 10, SeedSessions: 20}
	for want, change := range map[string]func(c *cost){
		"":         func(*cost) {},
		"bytes":    func(c *cost) { c.Bytes++ },
		"wake_ups": func(c *cost) { c.WakeUps++ },
	} {
		rows := []row{{10, good, cost{Bytes: 230}}, {100, good, cost{Bytes: 230}}}
		change(&rows[1].kith)
		missed := missedTargets(rows, cost{Datagrams: 5})
		if len(missed) != min(len(want), 1) || !strings.Contains(strings.Join(missed, ""), want) {
			t.Errorf("missedTargets = %q, want only one about %q", missed, want)
		}
	}
}
