package backend

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"kith/control/internal/admin"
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
