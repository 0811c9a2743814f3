// Package enr translates the entries of node records (ENR, EIP-778) for people.
//
// [Entries] describes a record's entries, and [Set] changes one to a value as people write it.
package enr

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"kith/node"
	"kith/rlp"
)

// An Entry is a key of a record and its value.
type Entry struct {
	Key string `json:"key"`
	RLP string `json:"rlp"` // the encoded value in hexadecimal
	// Value is the decoded value: a number, a string, or an object for some keys. Bytes that are
	// not printable are in hexadecimal.
	Value any `json:"value"`
	// Text is the value in words. It is printable.
	Text string `json:"-"`
}

// Entries returns a record's entries in order.
func Entries(r *node.Record) []Entry {
	var all []Entry
	for key := range r.Keys() {
		var raw rlp.Raw
		if err := r.Get(key, &raw); err != nil {
			all = append(all, Entry{Key: key, Text: "nested too deeply"})
			continue
		}
		e := Entry{Key: key, RLP: "0x" + hex.EncodeToString(raw)}
		decode := decoders[key]
		if decode == nil || !decode(&e, raw) {
			e.decodeAny(raw)
		}
		all = append(all, e)
	}
	return all
}

// decoders interpret the known keys. They return false for values of an unexpected form.
var decoders = map[string]func(e *Entry, raw rlp.Raw) bool{
	"ip": address, "ip6": address,
	"tcp": number, "udp": number, "quic": number, "tcp6": number, "udp6": number, "quic6": number,
	"cgc": number, "eth": fork, "eth2": fork2, "attnets": bits, "syncnets": bits,
}

func address(e *Entry, raw rlp.Raw) bool {
	var b []byte
	if rlp.Unmarshal(raw, &b) != nil {
		return false
	}
	a, ok := netip.AddrFromSlice(b)
	e.Value, e.Text = a, a.String()
	return ok
}

func number(e *Entry, raw rlp.Raw) bool {
	var n uint64
	if rlp.Unmarshal(raw, &n) != nil {
		return false
	}
	e.Value, e.Text = n, strconv.FormatUint(n, 10)
	return true
}

// A Fork identifies an Ethereum node's chain (EIP-2124).
type Fork struct {
	Hash string `json:"fork_hash"`
	// Next is the next known fork: a block number, or a time for newer forks. 0 means none.
	Next uint64 `json:"fork_next"`
}

// firstTime is the time of the first Ethereum block. A larger Fork.Next is a time and not a block
// number (EIP-6122).
const firstTime = 1438269973

const noNextFork = "no next fork known"

func fork(e *Entry, raw rlp.Raw) bool {
	var v struct {
		ID struct {
			Hash [4]byte
			Next uint64
			Rest []rlp.Raw `rlp:"tail"`
		}
		Rest []rlp.Raw `rlp:"tail"`
	}
	if rlp.Unmarshal(raw, &v) != nil {
		return false
	}
	f := Fork{"0x" + hex.EncodeToString(v.ID.Hash[:]), v.ID.Next}
	next := noNextFork
	if f.Next > firstTime && f.Next < 1<<40 {
		next = "next fork at " + time.Unix(int64(f.Next), 0).UTC().Format(time.DateTime) + " UTC"
	} else if f.Next > 0 {
		next = fmt.Sprintf("next fork at block %d", f.Next)
	}
	e.Value, e.Text = f, "fork "+f.Hash+", "+next
	return true
}

// A Fork2 identifies a consensus node's chain: ENRForkID of the consensus specification, encoded as
// SSZ.
type Fork2 struct {
	Digest  string `json:"fork_digest"`
	Version string `json:"next_fork_version"`
	Epoch   uint64 `json:"next_fork_epoch"`
}

func fork2(e *Entry, raw rlp.Raw) bool {
	var b []byte
	if rlp.Unmarshal(raw, &b) != nil || len(b) != 16 {
		return false
	}
	f := Fork2{"0x" + hex.EncodeToString(b[:4]), "0x" + hex.EncodeToString(b[4:8]), binary.LittleEndian.Uint64(b[8:])}
	next := noNextFork
	if f.Epoch != math.MaxUint64 {
		next = fmt.Sprintf("next fork %s at epoch %d", f.Version, f.Epoch)
	}
	e.Value, e.Text = f, "fork "+f.Digest+", "+next
	return true
}

// bits decodes a set of subnets: bit 0 is the lowest bit of the first byte.
func bits(e *Entry, raw rlp.Raw) bool {
	var b []byte
	if rlp.Unmarshal(raw, &b) != nil {
		return false
	}
	subnets, words := []int{}, []string{}
	for i := range 8 * len(b) {
		if b[i/8]>>(i%8)&1 != 0 {
			subnets, words = append(subnets, i), append(words, strconv.Itoa(i))
		}
	}
	e.Value, e.Text = subnets, "none"
	if len(words) > 0 {
		e.Text = strings.Join(words, ", ")
	}
	return true
}

func (e *Entry) decodeAny(raw rlp.Raw) {
	var v any
	if err := rlp.Unmarshal(raw, &v); err != nil {
		e.Text = err.Error()
		return
	}
	e.Value = readable(v)
	if text, ok := e.Value.(string); ok {
		e.Text = text
		return
	}
	text, _ := json.Marshal(e.Value) // never fails for strings and lists of strings
	e.Text = string(text)
}

// readable converts printable bytes to a string, others to hexadecimal.
func readable(v any) any {
	if b, ok := v.([]byte); ok {
		unprintable := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
		if text := string(b); len(b) > 0 && !strings.ContainsFunc(text, unprintable) {
			return text
		}
		return "0x" + hex.EncodeToString(b)
	}
	list := []any{}
	for _, one := range v.([]any) {
		list = append(list, readable(one))
	}
	return list
}

// Set changes an entry. The value is an IP address for ip and ip6, a port for tcp and the like,
// otherwise an integer or text. After 0x it is the RLP encoding.
func Set(r *node.Record, key, value string) error {
	n, notNumber := strconv.ParseUint(value, 10, 64)
	switch digits, isRLP := strings.CutPrefix(value, "0x"); {
	case isRLP:
		b, err := hex.DecodeString(digits)
		if err == nil {
			err = rlp.Unmarshal(b, new(rlp.Raw))
		}
		if err != nil {
			return fmt.Errorf("%s=%s: not RLP in hexadecimal digits: %w", key, value, err)
		}
		return r.Set(key, rlp.Raw(b))
	case key == "ip" || key == "ip6":
		a, err := netip.ParseAddr(value)
		if err != nil || a.Zone() != "" || a.Unmap().Is4() != (key == "ip") {
			return fmt.Errorf("%s=%s: not an address of this kind", key, value)
		}
		return r.Set(key, a)
	case slices.Contains(ports, key) && (notNumber != nil || n == 0 || n > 65535):
		return fmt.Errorf("%s=%s: a port must be 1 to 65535", key, value)
	case notNumber == nil:
		return r.Set(key, n)
	}
	return r.Set(key, value)
}

var ports = []string{"tcp", "udp", "tcp6", "udp6", "quic", "quic6"}
