package cluster_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/operr"
	"kith/port"
)

type callOfAKind struct {
	handlers int // that it reaches
	call     func(context.Context) error
}

// callsOfEachKind calls the services ask and tell of the members b and c.
func callsOfEachKind(n *cluster.Node) map[string]callOfAKind {
	ask, tell := n.Service("ask"), n.Service("tell")
	errorOf := func(_ []byte, err error) error { return err }
	return map[string]callOfAKind{
		"Request":    {1, func(ctx context.Context) error { return errorOf(ask.Request(ctx, nil)) }},
		"RequestKey": {1, func(ctx context.Context) error { return errorOf(ask.RequestKey(ctx, "key", nil)) }},
		"RequestTo":  {1, func(ctx context.Context) error { return errorOf(ask.RequestTo(ctx, "c", nil)) }},
		"Send":       {1, func(ctx context.Context) error { return tell.Send(ctx, nil) }},
		"SendAll":    {2, func(ctx context.Context) error { return tell.SendAll(ctx, nil) }},
		"RequestAll": {2, func(ctx context.Context) (err error) {
			for r := range ask.RequestAll(ctx, nil) {
				err = errors.Join(err, r.Err)
			}
			return err
		}},
	}
}

func TestService_HeaderOnEachKindOfCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan port.Header, 2)
		record := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			got <- m.Header
			return nil, nil
		})
		c := clustertest.Start(t, func(n *cluster.Node) {
			n.Logger = discard()
			if n.Name == "a" {
				n.Tracer = func(ctx context.Context, c port.Call) (context.Context, func(error)) {
					return port.WithHeader(ctx, port.Header{"Span": "s1"}), nil
				}
			} else if err := errors.Join(n.Handle(1, "ask", port.Request, record), n.Handle(2, "tell", port.Send, record)); err != nil {
				t.Fatal(err)
			}
		}, "a", "b", "c")
		for name, kind := range callsOfEachKind(c.Node("a")) {
			if err := kind.call(port.WithHeader(t.Context(), port.Header{"Call": name})); !errors.Is(err, operr.ErrInvalid) {
				t.Errorf("%s with an invalid header = %v", name, err)
			}
			err := kind.call(port.WithHeader(t.Context(), port.Header{"call": name}))
			time.Sleep(time.Second)
			if err != nil || len(got) != kind.handlers {
				t.Fatalf("%s = %v, and has reached %d handlers, want %d", name, err, len(got), kind.handlers)
			}
			for range kind.handlers {
				if h, want := <-got, (port.Header{"call": name, "span": "s1"}); !maps.Equal(h, want) {
					t.Errorf("a handler has got the header %q, want %q", h, want)
				}
			}
		}
	})
}
