package examples

import (
	"bufio"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kith/crypto"
	"kith/internal/manual"
	"kith/internal/tier"
	"kith/p2p"
)

func answerWithBar(key *crypto.PrivateKey) (*p2p.Server, error) {
	proto := p2p.Protocol{Name: "MyProtocol", Version: 1, Length: 1}
	proto.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error { // once for each peer
		for {
			if _, err := rw.ReadMsg(); err != nil {
				return err
			}
			if err := p2p.SendItems(rw, 0, "bar"); err != nil {
				return err
			}
		}
	}
	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30300", Protocols: []p2p.Protocol{proto}}
	err := srv.Start() // logs the enode URL that others dial
	return srv, err
}

// The second command of the README asks the server in its Go code, and then that of the first command.
func TestFoobar_AsInTheREADME(t *testing.T) {
	tier.Integration(t)
	if !isolated(t) { // the port is fixed
		return
	}
	transcript, err := manual.Find("README.md#a-protocol-for-an-open-network:2")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "foobar")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", program, "./foobar").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const commands = "a$ go run ./examples/foobar\nenode://…\nb$ go run ./examples/foobar enode://…\n"
	ask := func(url string) {
		if out, err := exec.Command(program, url).Output(); err != nil || commands+string(out) != transcript {
			t.Errorf("the transcript is\n%s%s(error %v), but the README has\n%s", commands, out, err, transcript)
		}
	}

	srv, err := answerWithBar(newKey())
	if err != nil {
		t.Fatal(err)
	}
	ask(srv.Self().String())
	srv.Close()

	first := exec.CommandContext(t.Context(), program)
	stdout, err := first.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { first.Wait() })
	url, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	ask(strings.TrimSpace(url))
}
