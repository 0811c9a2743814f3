package backend

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"kith/control/internal/admin"
	"kith/internal/udpflow"
	"kith/port"
)

func TestExpose_LimitsEachMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startNamed(t, "public", "laptop")
		home := c.Node("a")
		x, err := Expose(home, admin.Exposed{Port: 8, Address: "self:80", MaxConns: 2}, Info{
			Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return home.Dial(ctx, "self:80") },
		})
		noError(t, err)
		defer x.Close()
		for i, step := range []struct {
			caller string
			want   error
		}{{"public", nil}, {"public", nil}, {"public", port.ErrBusy}, {"laptop", nil}, {"laptop", nil}, {"laptop", port.ErrBusy}} {
			conn, err := c.Node(step.caller).Dial(t.Context(), "a:8")
			if !errors.Is(err, step.want) {
				t.Errorf("connection %d, from %s: Dial = %v, want %v", i+1, step.caller, err, step.want)
			}
			if err == nil {
				defer conn.Close()
			}
		}
	})
}

func TestExpose_LimitsTheUDPForwardsOfAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startNamed(t, "laptop")
		x, err := Expose(c.Node("a"), admin.Exposed{Port: 53, Address: "udp:127.0.0.1:53"}, Info{}) // no datagram is sent
		noError(t, err)
		defer x.Close()
		for range maxUDPForwards {
			conn, err := c.Node("laptop").Dial(udpflow.Request(t.Context()), "a:53")
			noError(t, err)
			defer conn.Close()
		}
		if _, err := c.Node("laptop").Dial(udpflow.Request(t.Context()), "a:53"); !errors.Is(err, port.ErrBusy) {
			t.Errorf("one more Dial = %v, want ErrBusy", err)
		}
	})
}
