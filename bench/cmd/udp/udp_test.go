//go:build linux

package main

import (
	"math"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"kith/internal/tier"
)

// This test judges no speed. It leaves out BBR, which not every kernel has.
func TestCommand_MeasuresEachTarget(t *testing.T) {
	tier.Integration(t)
	for _, program := range []string{"socat", "iperf3", "wg", "wireguard-go"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIP udp: no %s", program)
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", "run", "./cmd/udp", "-scale", "0.2", "-sizes", "3000", "-only", "cpu|updates|iperf3|wireguard|quic")
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	for _, want := range []string{"3000 B, 20000 a second", "at most 3", "at most 1.2", "iperf3 -u", "at least 0.9", "at most 25", "QUIC: echoes"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

func TestMissedTargets(t *testing.T) {
	for _, c := range []struct {
		figure
		missed bool
	}{
		{figure{Name: "cheap", Kith: 8, Peer: 10, AtMost: 0.9}, false},
		{figure{Name: "costly", Kith: 10, Peer: 10, AtMost: 0.9}, true},
		{figure{Name: "fast", Kith: 400, Peer: 200, AtLeast: 2}, false},
		{figure{Name: "slow", Kith: 390, Peer: 200, AtLeast: 2}, true},
		{figure{Name: "beside a failed peer", Kith: 400, AtLeast: 2}, true},
		{figure{Name: "prompt", Kith: 100, Peer: 76, Difference: true, AtMost: 25}, false},
		{figure{Name: "late", Kith: 130, Peer: 76, Difference: true, AtMost: 25}, true},
		{figure{Name: "without a target", Kith: 1, Peer: 100}, false},
	} {
		if err := missedTargets([]figure{c.figure}); (err != nil) != c.missed {
			t.Errorf("%s: missedTargets = %v, want an error: %v", c.Name, err, c.missed)
		}
	}
}

func TestHighestRate(t *testing.T) {
	for _, c := range []struct {
		name             string
		sender, capacity float64
		pauses           bool // each first trial of a rate loses 1 %
		want             float64
	}{
		{"slow tunnel", 10_000, 40, false, 40},
		{"fast tunnel", 10_000, 3000, false, 3000},
		{"slow sender", 700, 3000, false, 700},
		{"busy machine", 10_000, 600, true, 600},
		{"dead tunnel", 10_000, 0, false, 0},
	} {
		tried := make(map[float64]bool)
		got, err := highestRate(func(mbit float64) (transfer, error) {
			sent := min(mbit, c.sender)
			arrived := min(sent, c.capacity)
			if c.pauses && !tried[mbit] {
				arrived *= 0.99
			}
			tried[mbit] = true
			return transfer{arrived, 100 - 100*arrived/sent}, nil
		})
		if err != nil || got > c.want || got < c.want/1.1 {
			t.Errorf("%s: highestRate = %v, %v, want %v or up to 9 %% less", c.name, got, err, c.want)
		}
	}
}

func TestParseIperf(t *testing.T) {
	got, err := parseIperf(`{"end": {"sum_sent": {"bytes": 1000}, "sum_received": {"bytes": 900, "bits_per_second": 2e6, "lost_percent": 0}}}`)
	if err != nil || got.mbit != 2 || math.Abs(got.percentLost-10) > 1e-9 {
		t.Errorf("parseIperf = %v, %v, want 2 Mbit/s and a loss of 10 %%", got, err)
	}
	if got, err := parseIperf(`{"end": {}, "error": "refused"}`); err == nil {
		t.Errorf("parseIperf of a failure = %v, want an error", got)
	}
}

// Without echoes, all percentiles would be 0 and meet their targets.
func TestClient_FailsWithoutEchoes(t *testing.T) {
	server, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	c, err := dial(server.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.conn.Close()
	if _, err := c.run(schedule{size: 100, perSecond: 1000}); err == nil {
		t.Error("run succeeded without a server, want an error")
	}
	go serveEcho(server) // it now answers that datagram too, which must not count
	e, err := c.run(schedule{200, 1000, 5 * time.Millisecond, time.Minute})
	if err != nil || e.sent != 5 || e.percentLost() != 0 {
		t.Errorf("run = %v, %v, want 5 echoes", e, err)
	}
}
