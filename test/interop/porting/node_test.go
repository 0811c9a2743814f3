package porting

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	gethcrypto "github.com/ethereum/go-ethereum/crypto"
	gethdiscover "github.com/ethereum/go-ethereum/p2p/discover"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"github.com/ethereum/go-ethereum/p2p/enr"
	"github.com/ethereum/go-ethereum/p2p/netutil"

	"kith/crypto"
	"kith/discover"
	"kith/node"
)

func gethLocal(t *testing.T, key *crypto.PrivateKey) *enode.LocalNode {
	db := must(enode.OpenDB(""))
	t.Cleanup(db.Close)
	return enode.NewLocalNode(db, must(gethcrypto.ToECDSA(key.Bytes())))
}

func TestNode_NewV4(t *testing.T) {
	key := must(gethcrypto.GenerateKey())
	ours := node.NewV4(must(crypto.ParseKey(gethcrypto.FromECDSA(key))).Public(), "192.0.2.1:1")
	theirs := enode.NewV4(&key.PublicKey, net.IP{192, 0, 2, 1}, 1, 1)
	same(t, "NewV4", ours, theirs)
	differ(t, "UDP", ours.UDP, theirs.UDP(), "0; 1")
	differ(t, "Record is nil", ours.Record == nil, theirs.Record() == nil, "true; false")

	id := node.ID{31: 58}
	want := "111111111111111111111111111111121; " + id.Hex()
	differ(t, "ID.String", id, enode.ID(id), want)
	differ(t, "ID.MarshalText", string(must(id.MarshalText())), string(must(enode.ID(id).MarshalText())), want)
}

func TestNode_Local(t *testing.T) {
	key := must(crypto.GenerateKey())
	ours, theirs := node.NewLocalV4(key), gethLocal(t, key)
	same(t, "ID", ours.ID().Hex(), theirs.ID())
	first, gethFirst := ours.Node().Record.Seq(), theirs.Node().Seq()
	compare := func(step string) {
		a, b := ours.Node().Record.Clone(), theirs.Node().Record()
		same(t, "the increase of Seq after "+step, a.Seq()-first, b.Seq()-gethFirst)
		a.SetSeq(7)
		b.SetSeq(7)
		same(t, "signed after SetSeq", a.Signed(), b.Signature() != nil)
		noError(t, a.Sign(key), enode.SignV4(b, must(gethcrypto.ToECDSA(key.Bytes()))))
		same(t, "the record after "+step, a, must(enode.New(enode.ValidSchemes, b)))
	}
	entry := enr.WithEntry("a", "b")
	for _, step := range []string{"Set", "the same Set"} {
		noError(t, ours.Set("a", "b"))
		theirs.Set(entry)
		compare(step)
	}
	noError(t, ours.Delete("a"))
	theirs.Delete(entry)
	compare("Delete")

	theirs.Set(enr.TCP(1))
	differ(t, "Set accepts a port", ours.Set("tcp", uint(1)) == nil, theirs.Node().TCP() == 1, "false; true")
}

// discv5 starts geth's discovery, which waits for each answer until the timeout.
func discv5(t *testing.T, restrict *netutil.Netlist, timeout time.Duration) *gethdiscover.UDPv5 {
	key := must(crypto.GenerateKey())
	conn := must(net.ListenUDP("udp", &net.UDPAddr{IP: net.IP{127, 0, 0, 1}}))
	addr := conn.LocalAddr().(*net.UDPAddr)
	local := gethLocal(t, key)
	local.SetStaticIP(addr.IP)
	local.SetFallbackUDP(addr.Port)
	config := gethdiscover.Config{PrivateKey: must(gethcrypto.ToECDSA(key.Bytes())), NetRestrict: restrict, V5RespTimeout: timeout}
	d := must(gethdiscover.ListenV5(conn, local, config))
	t.Cleanup(d.Close)
	return d
}

// The tests of the parent directory compare the requests that succeed.
func TestDiscovery_Failures(t *testing.T) {
	restrict := must(netutil.ParseNetlist("192.0.2.0/24"))
	ours := &discover.Discovery{ListenAddr: "127.0.0.1:0", NetRestrict: *restrict, Logger: slog.New(slog.DiscardHandler)}
	noError(t, ours.Start(node.NewLocalV4(visitorKey(0))))
	theirs, target := discv5(t, restrict, time.Hour), discv5(t, nil, time.Hour).Self()

	unknown := gethLocal(t, visitorKey(1)).Node() // has no address
	_, err := ours.Resolve(t.Context(), node.ID(unknown.ID()))
	same(t, "Resolve returns ErrNotFound", errors.Is(err, discover.ErrNotFound), true)
	same(t, "geth's Resolve", discv5(t, nil, time.Millisecond).Resolve(unknown), unknown)

	_, err = ours.Ping(t.Context(), must(node.Parse(target.String())))
	_, gethErr := theirs.Ping(target)
	differ(t, "Ping reaches a node outside NetRestrict", err == nil, gethErr == nil, "false; true")

	noError(t, ours.Close())
	theirs.Close()
	_, err = ours.Lookup(t.Context(), node.ID{})
	same(t, "Lookup after Close returns ErrNotRunning", errors.Is(err, discover.ErrNotRunning), true)
	_, gethErr = theirs.Ping(target)
	same(t, "geth's Ping after Close fails", gethErr != nil, true)
}
