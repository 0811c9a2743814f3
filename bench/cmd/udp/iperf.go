//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"kith/internal/netlab"
)

// measureIperf finds the highest rate at which each system loses less than 0.1 % on loopback.
func measureIperf(l *lab) ([]figure, error) {
	server := l.port()
	kith, err := l.highestRateOfKith("kith", server)
	if err != nil {
		return nil, err
	}
	socat, err := highestRate(func(mbit float64) (transfer, error) {
		t, err := l.startSocat(server)
		defer t.stop()
		if err != nil {
			return transfer{}, err
		}
		return l.sendUDP(t, server, mbit)
	})
	if err != nil {
		return nil, fmt.Errorf("socat: %w", err)
	}
	name := fmt.Sprintf("iperf3 -u, %d B, below 0.1 %% loss (Mbit/s)", *large)
	figures := []figure{{Name: name, Kith: kith, PeerName: "socat", Peer: socat}}
	if *base == "" {
		return figures, nil
	}
	other, err := l.highestRateOfKith("base", server)
	return append(figures, figure{Name: name, Kith: kith, PeerName: "base", Peer: other, AtLeast: 2}), err
}

func (l *lab) highestRateOfKith(command string, server int) (float64, error) {
	t, err := l.startKith(command, server)
	if err != nil {
		return 0, err
	}
	defer t.stop()
	// iperf3 does not repeat its first datagram, so the tunnel must be open by then.
	echo, err := l.startEcho(server)
	if err != nil {
		return 0, err
	}
	_, err = warmUp(fmt.Sprint("127.0.0.1:", t.port), time.Second)
	if err = errors.Join(err, echo.Close()); err != nil {
		return 0, err
	}
	rate, err := highestRate(func(mbit float64) (transfer, error) { return l.sendUDP(t, server, mbit) })
	if err != nil {
		return 0, fmt.Errorf("%s: %w", command, err)
	}
	return rate, nil
}

// A transfer is the result of iperf3.
type transfer struct{ mbit, percentLost float64 }

// highestRate bisects the rates from 25 to 6,400 Mbit/s to within 9 %. It returns a rate that has arrived, which is
// below the requested one if iperf3 cannot send faster, or 0 if all trials lose too much.
func highestRate(try func(mbit float64) (transfer, error)) (highest float64, err error) {
	const maxPercentLost = 0.1
	low, high := 25.0, 6400.0
	for range 6 {
		rate := math.Sqrt(low * high)
		t, err := try(rate)
		if err == nil && t.percentLost >= maxPercentLost && t.percentLost < 10 {
			t, err = try(rate) // one pause of the machine can cause such a loss, and would mislead all later steps
		}
		if err != nil {
			return 0, err
		}
		if t.percentLost < maxPercentLost {
			low, highest = rate, max(highest, t.mbit)
		} else {
			high = rate
		}
	}
	return highest, nil
}

// sendUDP runs iperf3 through a tunnel. Its control connection needs the same port number, and bypasses the tunnel.
func (l *lab) sendUDP(t *tunnel, server int, mbit float64) (transfer, error) {
	var control processes
	defer control.stop()
	err := errors.Join(
		control.start("socat TCP4-LISTEN:%d,reuseaddr,nodelay TCP4:127.0.0.1:%d,nodelay", t.port, server),
		awaitSocket("", "tcp", t.port))
	if err != nil {
		return transfer{}, err
	}
	return l.iperf(server, fmt.Sprintf("-c 127.0.0.1 -p %d -u -l %d -w %d -b %.0fM -t %d", t.port, *large, socketBuffer, mbit, seconds(time.Second)))
}

// seconds scales a duration for iperf3, which accepts only whole seconds.
func seconds(d time.Duration) int { return int(math.Ceil(scaled(d).Seconds())) }

// iperf runs a server on the far machine for one client with these arguments.
func (l *lab) iperf(port int, client string) (transfer, error) {
	var server processes
	defer server.stop()
	if err := errors.Join(server.start("%siperf3 -s -4 -1 -i 0 -p %d", l.onFar, port), awaitSocket(l.onFar, "tcp", port)); err != nil {
		return transfer{}, err
	}
	out, failure := netlab.Shell("iperf3 --json " + client)
	t, err := parseIperf(out)
	if err = errors.Join(failure, err); err != nil {
		return t, fmt.Errorf("iperf3 %s: %w", client, err)
	}
	return t, nil
}

// parseIperf derives the loss from the bytes at both ends. The server's own count of lost datagrams omits those
// after the last that it has received, so a tunnel that stalls or lags would seem to lose none.
func parseIperf(output string) (transfer, error) {
	type sum struct {
		Bytes float64 `json:"bytes"`
		Rate  float64 `json:"bits_per_second"`
	}
	var result struct {
		Error string `json:"error"`
		End   struct {
			Sent     sum `json:"sum_sent"`
			Received sum `json:"sum_received"`
		} `json:"end"`
	}
	if err := json.Unmarshal([]byte(output), &result); err != nil {
		return transfer{}, err
	}
	sent, received := result.End.Sent, result.End.Received
	if result.Error != "" || sent.Bytes == 0 {
		return transfer{}, fmt.Errorf("no result: %s", result.Error)
	}
	return transfer{received.Rate / 1e6, 100 - 100*received.Bytes/sent.Bytes}, nil
}
