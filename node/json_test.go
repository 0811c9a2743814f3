//go:build !nosecp256k1

package node_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"kith/crypto"
	"kith/node"
)

func savedNode(t testing.TB) (*node.Node, *crypto.PrivateKey) {
	key, err := crypto.ParseKeyHex(strings.Repeat("12", 32))
	if err != nil {
		t.Fatal(err)
	}
	local := node.NewLocalV4(key)
	local.SetHosts([]string{"192.0.2.1:30303", "a.example:1"})
	return local.Node(), key
}

func TestJSON_RoundTrip(t *testing.T) {
	n, key := savedNode(t)
	for _, v := range []any{
		n, *n, n.ID, n.Key, *n.Key, n.Record, *n.Record, node.NewV4(n.Key, "a:1", "b:2"),
		crypto.PublicKey{},
		node.Node{},
		[]node.Text{{}, {Node: node.NewV4(n.Key, "a:1")}},
		[]*node.Node{nil, {ID: n.ID, Hosts: []string{"a:1"}, UDP: 7}},
		map[crypto.PublicKey]node.Ref{*n.Key: {ID: n.ID, Generation: 3}},
	} {
		data, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		got := reflect.New(reflect.TypeOf(v))
		if err := json.Unmarshal(data, got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), v) {
			t.Errorf("%T: %s is read as %v, %v", v, data, got.Elem(), err)
		}
	}
	if data, err := json.Marshal([]any{key, *key}); string(data) != "[{},{}]" {
		t.Errorf("private keys are written as %s, %v; want empty objects", data, err)
	}
}

func TestJSON_OfRelease(t *testing.T) {
	n, _ := savedNode(t)
	const released = `{"ID":"%v","Scheme":1,"Hosts":["192.0.2.1:30303"],"Key":{},"Record":%s,"UDP":0,"NoUDP":false}`
	record := fmt.Sprintf("%q", n.Record)
	for data, key := range map[string]*crypto.PublicKey{
		fmt.Sprintf(released, n.ID, record): n.Key,
		fmt.Sprintf(released, n.ID, "null"): nil,
	} {
		var got node.Node
		if err := json.Unmarshal([]byte(data), &got); err != nil || got.ID != n.ID || !reflect.DeepEqual(got.PublicKey(), key) || got.Hosts[0] != n.Hosts[0] {
			t.Errorf("%s is read as %+v, %v", data, got, err)
		}
	}
	for _, data := range []string{`7`, `"x"`, `{"Key":"zz"}`, `{"Key":{"X":1}}`, `{"Key":"` + strings.Repeat("7", 128) + `"}`} {
		if err := json.Unmarshal([]byte(data), new(node.Node)); err == nil {
			t.Errorf("%s is accepted", data)
		}
	}
}

// Methods of Node for JSON or text would replace the encoding of every struct that embeds one.
func TestJSON_EmbeddedNode(t *testing.T) {
	var got struct {
		*node.Node
		Score int
	}
	if err := json.Unmarshal([]byte(`{"UDP":1,"Score":2}`), &got); err != nil || got.UDP != 1 || got.Score != 2 {
		t.Errorf("Unmarshal = %#v, %v", got, err)
	}
}

func FuzzNodeJSON(f *testing.F) {
	n, _ := savedNode(f)
	f.Add(fmt.Sprintf(`{"Key":%q}`, n.Key))
	f.Add(`{"Key":{}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var n, again node.Node
		if json.Unmarshal([]byte(text), &n) != nil {
			return
		}
		data, err := json.Marshal(n)
		if err != nil || json.Unmarshal(data, &again) != nil || !again.Equal(&n) {
			t.Errorf("%s does not survive a round trip through %s: %v", text, data, err)
		}
	})
}
