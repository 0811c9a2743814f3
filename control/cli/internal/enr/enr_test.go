package enr_test

import (
	"encoding/json"
	"strings"
	"testing"

	"kith/control/cli/internal/enr"
	"kith/node"
	"kith/rlp"
)

func TestEntries(t *testing.T) {
	for _, c := range []struct {
		key, value, text, json string
	}{
		{"ip", "10.0.0.7", "10.0.0.7", `"10.0.0.7"`},
		{"ip6", "fd00::7", "fd00::7", `"fd00::7"`},
		{"ip", "0x83010203", "0x010203", `"0x010203"`}, // not an address
		{"tcp", "30303", "30303", `30303`},
		// EIP-2124: Frontier, and Cancun, whose next fork has a time. EIP-8 allows more elements.
		{
			"eth", "0xcac984fc64ec0483118c30",
			"fork 0xfc64ec04, next fork at block 1150000", `{"fork_hash":"0xfc64ec04","fork_next":1150000}`,
		},
		{
			"eth", "0xcbca849f3d225484681b3057",
			"fork 0x9f3d2254, next fork at 2025-05-07 10:05:11 UTC",
			`{"fork_hash":"0x9f3d2254","fork_next":1746612311}`,
		},
		{
			"eth", "0xc9c784668db0af80c001",
			"fork 0x668db0af, no next fork known", `{"fork_hash":"0x668db0af","fork_next":0}`,
		},
		{"eth", "0xc0", "[]", `[]`},
		{
			"eth2", "0x90" + "ad532ceb" + "05000000" + "0000000000000100",
			"fork 0xad532ceb, next fork 0x05000000 at epoch 281474976710656",
			`{"fork_digest":"0xad532ceb","next_fork_version":"0x05000000","next_fork_epoch":281474976710656}`,
		},
		{
			"eth2", "0x90" + "ad532ceb" + "05000000" + "ffffffffffffffff",
			"fork 0xad532ceb, no next fork known",
			`{"fork_digest":"0xad532ceb","next_fork_version":"0x05000000","next_fork_epoch":18446744073709551615}`,
		},
		{"attnets", "0x880100000000000080", "0, 63", `[0,63]`},
		{"syncnets", "0x00", "none", `[]`},
		{"client", "Geth/1.10.0", "Geth/1.10.0", `"Geth/1.10.0"`},
		{"x", "0xc47801c120", `["x","0x01",["0x20"]]`, `["x","0x01",["0x20"]]`},
		{"x", "", "0x", `"0x"`},
	} {
		r := new(node.Record)
		if err := enr.Set(r, c.key, c.value); err != nil {
			t.Errorf("Set(%s=%s) = %v", c.key, c.value, err)
			continue
		}
		e := enr.Entries(r)[0]
		text, err := json.Marshal(e.Value)
		if e.Text != c.text || string(text) != c.json || err != nil {
			t.Errorf("%s=%s: %q and %s, %v; want %q and %s", c.key, c.value, e.Text, text, err, c.text, c.json)
		}
		again := new(node.Record)
		if err := enr.Set(again, c.key, e.RLP); err != nil || !again.Equal(r) {
			t.Errorf("%s=%s gives another record: %v", c.key, e.RLP, err)
		}
	}
}

func TestSet_InvalidValue(t *testing.T) {
	for text, want := range map[string]string{
		"ip=fd00::1":       "not an address of this kind",
		"ip6=10.0.0.1":     "not an address of this kind",
		"ip6=fe80::1%eth0": "not an address of this kind",
		"tcp=0":            "a port must be 1 to 65535",
		"udp6=x":           "a port must be 1 to 65535",
		"x=0xc1":           "not RLP",
		"x=0x0":            "not RLP",
	} {
		key, value, _ := strings.Cut(text, "=")
		if err := enr.Set(new(node.Record), key, value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Set(%s) = %v, want %q", text, err, want)
		}
	}
}

// Every value of a known key has a text.
func FuzzEntries(f *testing.F) {
	f.Add([]byte{0xc0})
	f.Add([]byte("\xcb\xca\x84\x9f\x3d\x22\x54\x84\x68\x1b\x30\x57"))
	f.Fuzz(func(t *testing.T, value []byte) {
		r := new(node.Record)
		for key := range strings.FieldsSeq("id ip ip6 tcp quic eth eth2 attnets x") {
			if r.Set(key, rlp.Raw(value)) != nil {
				return
			}
		}
		for _, e := range enr.Entries(r) {
			if _, err := json.Marshal(e); err != nil || e.Text == "" {
				t.Errorf("%s=%x: %+v, %v", e.Key, value, e, err)
			}
		}
	})
}
