package interop

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	gethp2p "github.com/ethereum/go-ethereum/p2p"
	gethrlp "github.com/ethereum/go-ethereum/rlp"

	"kith/p2p"
	"kith/rlp"
)

// The guide promises users of geth's package the same names and numbers.
func TestNames_JSON(t *testing.T) {
	for _, pair := range [][2]any{
		{gethp2p.NodeInfo{}, p2p.NodeInfo{}},
		{gethp2p.PeerInfo{}, p2p.PeerInfo{}},
	} {
		compareNames(t, reflect.TypeOf(pair[0]).Name(), object(t, pair[0]), object(t, pair[1]))
	}
}

func object(t *testing.T, v any) map[string]any {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var m map[string]any
	if err := json.Unmarshal(b, &m); err != nil {
		t.Fatal(err)
	}
	return m
}

func compareNames(t *testing.T, path string, theirs, ours map[string]any) {
	t.Helper()
	for name, v := range theirs {
		w, ok := ours[name]
		if !ok && name != "enr" { // is omitted when empty
			t.Errorf("%s.%s is missing", path, name)
		}
		if inner, ok := v.(map[string]any); ok {
			nested, _ := w.(map[string]any)
			compareNames(t, path+"."+name, inner, nested)
		}
	}
}

func TestNames_DisconnectReasons(t *testing.T) {
	for theirs, ours := range map[gethp2p.DiscReason]p2p.DiscReason{
		gethp2p.DiscRequested: p2p.DiscRequested, gethp2p.DiscNetworkError: p2p.DiscNetworkError,
		gethp2p.DiscProtocolError: p2p.DiscProtocolError, gethp2p.DiscUselessPeer: p2p.DiscUselessPeer,
		gethp2p.DiscTooManyPeers: p2p.DiscTooManyPeers, gethp2p.DiscAlreadyConnected: p2p.DiscAlreadyConnected,
		gethp2p.DiscIncompatibleVersion: p2p.DiscIncompatibleVersion, gethp2p.DiscInvalidIdentity: p2p.DiscInvalidIdentity,
		gethp2p.DiscQuitting: p2p.DiscQuitting, gethp2p.DiscUnexpectedIdentity: p2p.DiscUnexpectedIdentity,
		gethp2p.DiscSelf: p2p.DiscSelf, gethp2p.DiscReadTimeout: p2p.DiscReadTimeout,
		gethp2p.DiscSubprotocolError: p2p.DiscSubprotocolError,
	} {
		if int(theirs) != int(ours) {
			t.Errorf("%v is %d, in geth %d", ours, ours, theirs)
		}
	}
}

func TestNames_StructTags(t *testing.T) {
	type inner struct{ A uint }
	type message struct {
		Name   string
		Hidden int    `rlp:"-"`
		Empty  *inner `rlp:"nil"`
		List   *inner `rlp:"nilList"`
		String *uint  `rlp:"nilString"`
		Late   uint   `rlp:"optional"`
		Later  []byte `rlp:"optional"`
	}
	type rest struct {
		A    uint
		Rest []uint `rlp:"tail"`
	}
	for _, v := range []any{
		&message{Name: "x", Hidden: 7}, &message{Empty: &inner{1}, List: &inner{2}, String: new(uint), Late: 3}, &message{Later: []byte{4}},
		&rest{A: 1}, &rest{1, []uint{2, 3}},
	} {
		theirs, err := gethrlp.EncodeToBytes(v)
		if err != nil {
			t.Fatal(err)
		}
		ours, err := rlp.Marshal(v)
		if err != nil || !bytes.Equal(ours, theirs) {
			t.Errorf("Marshal(%+v) = %x, %v, geth encodes %x", v, ours, err, theirs)
		}
		a, b := reflect.New(reflect.TypeOf(v).Elem()).Interface(), reflect.New(reflect.TypeOf(v).Elem()).Interface()
		if err := gethrlp.DecodeBytes(theirs, a); err != nil {
			t.Fatal(err)
		}
		if err := rlp.Unmarshal(theirs, b); err != nil || !reflect.DeepEqual(a, b) {
			t.Errorf("Unmarshal(%x) = %+v, %v, geth decodes %+v", theirs, b, err, a)
		}
	}
}
