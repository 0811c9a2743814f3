package systems

import (
	"context"
	"testing"

	"kith/bench/load"
)

func TestWithTraceparent_HandlersNeedIt(t *testing.T) {
	id, err := load.NewIdentity(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, sys := range WithTraceparent() {
		t.Run(sys.Name(), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), maxWait)
			defer cancel()
			srv, err := sys.Serve(id)
			if err != nil {
				t.Fatal(err)
			}
			defer srv.Close()
			client, err := sys.Dial(ctx, id, srv.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			requests(t, ctx, client)
			if _, err := client.(addingClient).Client.Request(ctx, nil); err == nil {
				t.Error("a request without a traceparent has succeeded")
			}
		})
	}
}
