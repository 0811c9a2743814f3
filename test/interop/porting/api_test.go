// Package porting compares the names that Kith shares with go-ethereum. The tables of docs/GETH.md and
// docs/reference/OPEN-NETWORKS.md have the differences that a ported program is likely to meet. Kith also differs in
// these:
//
//   - A Run that returns the error of Msg.Decode sends DiscSubprotocolError, and one that wraps a DiscReason sends
//     that.
//   - Unread messages of a closed MsgPipe can still be read, and ExpectMsg wraps the error of ReadMsg.
//   - Peer.Name is not cut after 20 bytes. Peer.String, Peer.Log, a printed Msg and rlp.Kind.String have other texts.
//   - Beyond MaxPendingPeers, a connection is closed instead of waiting. A public address may connect eight times at
//     once, and then once in 30 s.
//   - An empty Name is "kith", a nil Logger is slog.Default, and Self has an address of the machine instead of
//     127.0.0.1.
//   - Start rejects a Length of 0, a protocol that appears twice, NoDial with StaticNodes, and a stopped server.
//   - NodeInfo asks the last version of a protocol that has the function, instead of the first.
//   - The enode URL of a record without a UDP port has no discport.
//   - Decoding wraps rlp.ErrExpectedList. A raw value must be exactly one value, and lists nest at most 64 deep.
//   - A Run that panics is logged and disconnects the peer, instead of crashing the program.
//   - A Run that returns nil keeps the peer for up to 20 s while messages are on their way.
//   - Peer.Disconnect waits until the session is closed.
//   - Trusted peers take up no slots of MaxPeers, and DialRatio leaves at least one slot for inbound peers.
//   - Before Start, Self returns nil instead of a node without a port, and NodeInfo has only Name and Protocols.
//   - Peer.Node of an inbound peer has the port that the peer announces, or no address, instead of its source port.
//   - rlp.Split reports a single byte as String instead of Byte.
//   - The tags nil, nilString and nilList apply to a *big.Int, so that nil decodes 0 as nil. geth ignores them.
//   - Zero optional fields before an empty tail are omitted, and so is an optional big.Int of 0. geth writes them
//     unless the tail is nil, or the number was never set.
//   - Encoding fails for a uintptr, for a struct without exported fields such as time.Time, and for a tail of bytes.
//     geth writes a number, an empty list and a string.
//   - An EncodeRLP that writes several values, or none, fails with rlp.ErrNotValue, and DecodeRLP gets only one
//     value. In geth they become elements of the surrounding list. Give each value its own field to keep the bytes.
package porting

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"path/filepath"
	"strings"
	"testing"

	gethcrypto "github.com/ethereum/go-ethereum/crypto"
	gethp2p "github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"github.com/ethereum/go-ethereum/p2p/enr"
	gethrlp "github.com/ethereum/go-ethereum/rlp"

	"kith/crypto"
	"kith/node"
	"kith/p2p"
	"kith/rlp"
)

var keyHex = strings.Repeat("12", 32)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// same compares values of different types by their text.
func same(t *testing.T, name string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s = %v, want %v", name, got, want)
	}
}

func startGeth(t *testing.T, c gethp2p.Config) *gethp2p.Server {
	c.PrivateKey, c.MaxPeers, c.ListenAddr, c.NoDiscovery = must(gethcrypto.GenerateKey()), 10, "127.0.0.1:0", !c.DiscoveryV4
	srv := &gethp2p.Server{Config: c}
	noError(t, srv.Start())
	t.Cleanup(srv.Stop)
	return srv
}

func startKith(t *testing.T, run func(*p2p.Peer, p2p.MsgReadWriter) error) *p2p.Server {
	srv := &p2p.Server{
		PrivateKey: must(crypto.GenerateKey()), ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Protocols: []p2p.Protocol{{Name: "x", Version: 1, Length: 1, Run: run}},
	}
	noError(t, srv.Start())
	t.Cleanup(func() { srv.Close() })
	return srv
}

func running(run func(*gethp2p.Peer, gethp2p.MsgReadWriter) error) gethp2p.Config {
	return gethp2p.Config{Name: strings.Repeat("n", 30), Protocols: []gethp2p.Protocol{{Name: "x", Version: 1, Length: 1, Run: run}}}
}

func TestCrypto(t *testing.T) {
	ours, theirs := must(crypto.ParseKeyHex(keyHex)), must(gethcrypto.HexToECDSA(keyHex))
	digest := crypto.Keccak256([]byte("a"), []byte("b"))
	same(t, "Keccak256", digest, gethcrypto.Keccak256([]byte("a"), []byte("b")))
	same(t, "Sign", ours.Sign(digest), must(gethcrypto.Sign(digest[:], theirs)))
	same(t, "Bytes", ours.Public().Bytes(), gethcrypto.FromECDSAPub(&theirs.PublicKey)[1:])
	same(t, "Compressed", ours.Public().Compressed(), gethcrypto.CompressPubkey(&theirs.PublicKey))
	same(t, "V4ID", node.V4ID(ours.Public()).Hex(), enode.PubkeyToIDV4(&theirs.PublicKey))
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	noError(t, ours.Save(a), gethcrypto.SaveECDSA(b, theirs))
	same(t, "LoadKey", must(crypto.LoadKey(b)).Bytes(), gethcrypto.FromECDSA(must(gethcrypto.LoadECDSA(a))))
}

func TestNodes(t *testing.T) {
	key := must(crypto.ParseKeyHex(keyHex))
	var ours node.Record
	var theirs enr.Record
	for _, e := range []enr.Entry{enr.IPv4{192, 0, 2, 1}, enr.TCP(1), enr.UDP(2), enr.WithEntry("x", []uint{3})} {
		theirs.Set(e)
		noError(t, ours.Set(e.ENRKey(), e))
	}
	noError(t, ours.Sign(key), enode.SignV4(&theirs, must(gethcrypto.HexToECDSA(keyHex))))
	same(t, "Record", &ours, must(enode.New(enode.ValidSchemes, &theirs)))

	url := "enode://" + key.Public().String()
	for _, text := range []string{ours.String(), url, url + "@192.0.2.1:1", url + "@[2001:db8::1]:1?discport=2", url + "@a.example:1?discport=0"} {
		n, want := must(node.Parse(text)), enode.MustParse(text)
		same(t, "String", n, want.URLv4())
		same(t, "ParseID", must(node.ParseID("0x"+n.ID.Hex())).Hex(), must(enode.ParseID("0x"+n.ID.Hex())))
		var saved map[node.ID]node.Text
		noError(t, json.Unmarshal(must(json.Marshal(map[enode.ID]*enode.Node{want.ID(): want})), &saved))
		same(t, "JSON", string(must(json.Marshal(saved[n.ID]))), string(must(json.Marshal(want))))
	}

	theirs.Set(enr.TCP(3))
	noError(t, ours.Set("tcp", uint(3)))
	same(t, "Seq after Set, of Kith and geth", []uint64{ours.Seq(), theirs.Seq()}, "[0 1]")

	ours.Delete("udp")
	noError(t, ours.Sign(key))
	same(t, "URL of a record without UDP", must(node.FromRecord(&ours)).String()+"?discport=0", enode.MustParse(ours.String()).URLv4())
}

func TestRLP_Functions(t *testing.T) {
	for _, size := range []int{0, 1, 2, 55, 56, 256, 1 << 16} {
		b := bytes.Repeat([]byte{0x80}, size)
		same(t, "BytesSize", rlp.BytesSize(b), gethrlp.BytesSize(b))
		same(t, "StringSize", rlp.StringSize(string(b)), gethrlp.StringSize(string(b)))
		same(t, "ListSize", rlp.ListSize(size), gethrlp.ListSize(uint64(size)))
	}
	result := func(content, rest []byte, err error) any { return []any{content, rest, err == nil} }
	for first := range 256 {
		for _, second := range []byte{0, 55, 56, 0x80} {
			b := append([]byte{byte(first), second}, make([]byte, 60)...)
			same(t, "SplitString", result(rlp.SplitString(b)), result(gethrlp.SplitString(b)))
			same(t, "SplitList", result(rlp.SplitList(b)), result(gethrlp.SplitList(b)))
		}
	}
}

// Released programs can depend on these. Each pair has the result of Kith, then that of geth.
func TestRLP_Differences(t *testing.T) {
	var ours, theirs struct {
		N *big.Int `rlp:"nil"`
	}
	noError(t, rlp.Unmarshal([]byte{0xc1, 0x80}, &ours), gethrlp.DecodeBytes([]byte{0xc1, 0x80}, &theirs))
	same(t, "0 with the tag nil", []any{ours.N, theirs.N}, "[<nil> 0]")
	v := struct {
		A    uint   `rlp:"optional"`
		Rest []uint `rlp:"tail"`
	}{Rest: []uint{}}
	same(t, "optional before a tail", fmt.Sprintf("%x %x", must(rlp.Marshal(v)), must(gethrlp.EncodeToBytes(v))), "c0 c180")
	err := p2p.Msg{Payload: []byte{1, 2}}.Decode(new(uint))
	gethErr := gethp2p.Msg{Size: 2, Payload: bytes.NewReader([]byte{1, 2})}.Decode(new(uint))
	same(t, "Decode with further bytes", []any{errors.Is(err, rlp.ErrTrailing), gethErr}, "[true <nil>]")
}

// A node of each kind is the peer of the same geth server.
func TestPeers(t *testing.T) {
	config := running(func(_ *gethp2p.Peer, rw gethp2p.MsgReadWriter) error {
		if err := gethp2p.SendItems(rw, 0, transactions()[3], "a"); err != nil {
			return err
		}
		return gethp2p.ExpectMsg(rw, 0, []any{})
	})
	config.DiscoveryV4 = true
	hub := startGeth(t, config)
	ours, theirs := make(chan any, 20), make(chan any, 20)
	content := []any{transactions()[3], "a"}
	noError(t, startKith(t, func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		info := p.Info()
		info.Network.LocalAddress = ""
		ours <- []any{string(must(json.Marshal(info))), p.Caps(), p.Inbound(), p.RemoteAddr(), p.Name(), p2p.ExpectMsg(rw, 0, content), p2p.SendItems(rw, 0)}
		_, err := rw.ReadMsg()
		ours <- errors.Is(err, p2p.DiscQuitting)
		<-t.Context().Done()
		return err
	}).AddPeer(must(node.Parse(hub.Self().String()))))
	startGeth(t, running(func(p *gethp2p.Peer, rw gethp2p.MsgReadWriter) error {
		info := p.Info()
		info.Network.LocalAddress = ""
		theirs <- []any{string(must(json.Marshal(info))), p.Caps(), p.Inbound(), p.RemoteAddr(), p.Fullname(), gethp2p.ExpectMsg(rw, 0, content), gethp2p.SendItems(rw, 0)}
		_, err := rw.ReadMsg()
		theirs <- err
		return err
	})).AddPeer(hub.Self())
	same(t, "the peer", <-ours, <-theirs)
	same(t, "ReadMsg returns DiscQuitting", <-ours, true)
	same(t, "geth's ReadMsg", <-theirs, io.EOF)
}

// The result of Run decides which reason the peer receives.
func TestReasons(t *testing.T) {
	reasonOf := func(url string) (reason p2p.DiscReason) {
		asker := startKith(t, func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
			_, err := rw.ReadMsg()
			return err
		})
		lease, err := asker.Dial(t.Context(), must(node.Parse(url)))
		if err == nil {
			<-lease.Peer().Done()
			err = lease.Peer().Err()
		}
		if !errors.As(err, &reason) {
			t.Fatal(err)
		}
		return reason
	}
	for name, tt := range map[string]struct {
		ours, theirs   error
		want, wantGeth p2p.DiscReason
	}{
		"nil":     {nil, nil, p2p.DiscQuitting, p2p.DiscQuitting},
		"error":   {io.EOF, io.EOF, p2p.DiscSubprotocolError, p2p.DiscSubprotocolError},
		"reason":  {p2p.DiscUselessPeer, gethp2p.DiscUselessPeer, p2p.DiscUselessPeer, p2p.DiscUselessPeer},
		"wrapped": {errors.Join(p2p.DiscUselessPeer), errors.Join(gethp2p.DiscUselessPeer), p2p.DiscUselessPeer, p2p.DiscSubprotocolError},
		"decode":  {p2p.Msg{}.Decode(new(uint)), gethp2p.Msg{Payload: new(bytes.Reader)}.Decode(new(uint)), p2p.DiscSubprotocolError, p2p.DiscProtocolError},
	} {
		ours := startKith(t, func(*p2p.Peer, p2p.MsgReadWriter) error { return tt.ours })
		theirs := startGeth(t, running(func(*gethp2p.Peer, gethp2p.MsgReadWriter) error { return tt.theirs }))
		same(t, name, reasonOf(ours.Self().String()), tt.want)
		same(t, name+" of geth", reasonOf(theirs.Self().String()), tt.wantGeth)
	}
}
