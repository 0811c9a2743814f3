package porting

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth/protocols/eth"
	gethp2p "github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"github.com/ethereum/go-ethereum/params"
)

type chain struct{}

func (chain) Config() *params.ChainConfig  { return params.TestChainConfig }
func (c chain) Genesis() *types.Block      { return types.NewBlockWithHeader(c.CurrentHeader()) }
func (chain) CurrentHeader() *types.Header { return &types.Header{Number: common.Big0} }

// ethProtocol runs geth's own handshake, and reports the result.
func ethProtocol(block uint64, results chan<- error) gethp2p.Protocol {
	return gethp2p.Protocol{Name: "eth", Version: eth.ETH69, Length: 18, Run: func(p *gethp2p.Peer, rw gethp2p.MsgReadWriter) error {
		peer := eth.NewPeer(eth.ETH69, p, rw, nil, nil, chain{}.Config())
		defer peer.Close()
		results <- peer.Handshake(1337, chain{}, eth.BlockRangeUpdatePacket{LatestBlock: block, LatestBlockHash: common.Hash{1}})
		_, err := rw.ReadMsg()
		return err
	}}
}

// The crawler knows only the first of the servers.
func TestCrawler(t *testing.T) {
	const servers = 4
	program := filepath.Join(t.TempDir(), "crawler")
	if out, err := exec.Command("go", "build", "-o", program, "kith/examples/crawler").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	handshakes := make(chan error, 10*servers)
	want := make(map[enode.ID]string)
	var boot []*enode.Node
	for i := range uint64(servers) {
		srv := startGeth(t, gethp2p.Config{
			Name: fmt.Sprint("geth-", i), NoDial: true, DiscoveryV4: true, BootstrapNodes: boot,
			Protocols: []gethp2p.Protocol{ethProtocol(100+i, handshakes)},
		})
		want[srv.Self().ID()] = fmt.Sprintf("geth-%d 1337 %x %d", i, chain{}.Genesis().Hash(), 100+i)
		if boot == nil {
			boot = []*enode.Node{srv.Self()}
			srv.DiscoveryV4().LookupPubkey(&srv.PrivateKey.PublicKey) // geth ignores new nodes until its table is ready
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	defer stop()
	crawler := exec.CommandContext(ctx, program, boot[0].URLv4())
	crawler.Stderr = t.Output()
	lines := json.NewDecoder(must(crawler.StdoutPipe()))
	if err := crawler.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { crawler.Wait() })
	for range servers {
		var r struct {
			Node            *enode.Node
			Client, Genesis string
			Network, Block  uint64
		}
		if err := lines.Decode(&r); err != nil {
			t.Fatalf("%v; not reported: %v", err, want)
		}
		if got := fmt.Sprintf("%s %d %s %d", r.Client, r.Network, r.Genesis, r.Block); got != want[r.Node.ID()] {
			t.Errorf("the crawler reports %q, want %q", got, want[r.Node.ID()])
		}
		delete(want, r.Node.ID())
		if err := <-handshakes; err != nil {
			t.Errorf("geth rejects the crawler's status: %v", err)
		}
	}
}
