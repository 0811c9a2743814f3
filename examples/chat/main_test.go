package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/internal/tier"
	"kith/mesh"
	"kith/p2p"
)

// A user is a node with the lines on its screen.
type user struct {
	*chat
	t     *testing.T
	lines chan string
}

func newUser(t *testing.T, relays []string, peers ...string) *user {
	t.Helper()
	u := &user{t: t, lines: make(chan string, 100)}
	var err error
	if u.chat, err = start("127.0.0.1:0", relays, peers, u); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { u.close() })
	return u
}

func (u *user) Write(line []byte) (int, error) {
	u.lines <- string(line)
	return len(line), nil
}

func (u *user) types(text string, rejected int) {
	u.t.Helper()
	var warnings strings.Builder
	err := u.send(u.t.Context(), strings.NewReader(text), &warnings)
	if err != nil || strings.Count(warnings.String(), "not sent") != rejected {
		u.t.Fatalf("send = %v with the warnings %q, want %d of them", err, warnings.String(), rejected)
	}
}

func (u *user) sees(room string, author *user, text string) {
	u.t.Helper()
	want := "[" + room + "] " + author.server.Self().ID.Hex()[:8] + ": " + text + "\n"
	select {
	case got := <-u.lines:
		if got != want {
			u.t.Fatalf("the next line is %q, want %q", got, want)
		}
	case <-time.After(5 * time.Minute):
		u.t.Fatalf("%q has not arrived", want)
	}
}

// Alice and Carol are connected only through Bob. Alice writes before the connections exist.
func TestChat_LinesAreForwarded(t *testing.T) {
	tier.Slow(t)
	bob := newUser(t, nil).server.Self().String()
	carol, alice := newUser(t, nil, bob), newUser(t, nil, bob)
	alice.types("hello\n\x1b[2J\n"+strings.Repeat("x", 1001)+"\nbye\n", 2)
	carol.sees("lobby", alice, "hello")
	carol.sees("lobby", alice, "bye")
}

// Bob has left the lobby before the others come, so only the swarm of his room connects him to Alice.
func TestChat_RoomsMeetThroughRelay(t *testing.T) {
	tier.Slow(t)
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	relay := &p2p.Server{PrivateKey: key, ListenAddr: "127.0.0.1:0", Mesh: &mesh.Network{Serve: &mesh.Limits{}}}
	if err := relay.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { relay.Close() })
	relays := []string{relay.Self().String()}

	bob := newUser(t, relays)
	bob.types("/leave lobby\nin no room\n/leave lobby\n/join *\n/join go\n", 3)
	carol, alice := newUser(t, relays), newUser(t, relays)
	alice.types("hello\n", 0)
	carol.sees("lobby", alice, "hello")
	alice.types("/join go\ngophers only\n", 0)
	bob.sees("go", alice, "gophers only")
	alice.types("/join lobby\nbye\n", 0)
	carol.sees("lobby", alice, "bye")
}

func TestStart_RejectsInvalidNodes(t *testing.T) {
	for _, lists := range [][2][]string{{{"nobody"}, nil}, {nil, {"nobody"}}} {
		if _, err := start("127.0.0.1:0", lists[0], lists[1], io.Discard); err == nil {
			t.Errorf("start(%q) = nil, want an error", lists)
		}
	}
}
