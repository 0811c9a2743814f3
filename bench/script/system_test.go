package main

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"kith/bench/load"
	"kith/port"
)

func both(t *testing.T) []system {
	var all []system
	for _, name := range []string{goName, jsName} {
		s, err := named(name, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

func TestSystem_Requests(t *testing.T) {
	id, err := load.NewIdentity(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, sys := range both(t) {
		t.Run(sys.Name(), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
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
			for _, n := range []int{64, 64 << 10} {
				want := bytes.Repeat([]byte{1, 2, 3, 5}, n/4)
				if got, err := client.Request(ctx, want); err != nil || !bytes.Equal(got, want) {
					t.Errorf("Request of %d bytes = %d bytes, %v, want the payload", n, len(got), err)
				}
			}
		})
	}
}

func TestSystem_Maker(t *testing.T) {
	all := both(t)
	if _, err := all[0].Maker(); !errors.Is(err, load.ErrUnsupported) {
		t.Errorf("Maker of %s = %v, want ErrUnsupported", all[0].Name(), err)
	}
	h, err := all[1].in.handler("grow")
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	for _, want := range []string{"2", "3"} { // the first call was that of the handler itself
		got, err := h.Handle(t.Context(), &port.Message{Port: 1, Mode: port.Request})
		if err != nil || string(got) != want {
			t.Errorf("grow = %q, %v, want VM %s", got, err, want)
		}
	}
}

func TestNamed(t *testing.T) {
	if _, err := named("kith lua", t.TempDir()); err == nil || !strings.Contains(err.Error(), "kith lua") {
		t.Errorf("named = %v, want the name in the error", err)
	}
}
