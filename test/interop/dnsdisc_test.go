package interop

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	gethcrypto "github.com/ethereum/go-ethereum/crypto"
	gethdisc "github.com/ethereum/go-ethereum/p2p/dnsdisc"
	"github.com/ethereum/go-ethereum/p2p/enode"

	"kith/crypto"
	"kith/dnsdisc"
	"kith/node"
)

// A zone is a DNS server in memory for both implementations.
type zone map[string]string

func (z zone) LookupTXT(_ context.Context, name string) ([]string, error) {
	if text, ok := z[strings.TrimSuffix(name, ".")]; ok {
		return []string{text}, nil
	}
	return nil, errors.New("no such name")
}

const listKey = "b71c71a67e1177ad4e901695e1b4b9ee17ae16c6668d313eac2f96dbcda3f291"

// Geth and Kith can read each other's lists, and write the same list for the same nodes.
func TestDNSLists(t *testing.T) {
	const domain = "nodes.example.org"
	var records []*node.Record
	var nodes []*enode.Node
	for i := range 100 {
		key, err := crypto.ParseKeyHex(fmt.Sprintf("%064x", i+1))
		if err != nil {
			t.Fatal(err)
		}
		r := new(node.Record)
		if err := errors.Join(r.Set("tcp", uint(30303)), r.Sign(key)); err != nil {
			t.Fatal(err)
		}
		records = append(records, r)
		nodes = append(nodes, enode.MustParse(r.String()))
	}
	ourKey, err := crypto.ParseKeyHex(listKey)
	if err != nil {
		t.Fatal(err)
	}
	ours, err := (&dnsdisc.List{Seq: 7, Nodes: records}).Zone()
	if err == nil {
		err = ours.Sign(ourKey, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	url := dnsdisc.URL{Key: *ourKey.Public(), Domain: domain}.String()
	tree, err := gethdisc.NewClient(gethdisc.Config{Resolver: zone(ours.Names(domain)), RateLimit: 1e6}).SyncTree(url)
	if err != nil || tree.Seq() != 7 || len(tree.Nodes()) != len(records) {
		t.Fatalf("geth reads %v, %v; want %d nodes", tree, err, len(records))
	}

	theirs, err := gethdisc.MakeTree(7, nodes, nil)
	if err != nil {
		t.Fatal(err)
	}
	gethKey, err := gethcrypto.HexToECDSA(listKey)
	if err != nil {
		t.Fatal(err)
	}
	gethURL, err := theirs.Sign(gethKey, domain)
	if err != nil || gethURL != url {
		t.Fatalf("geth's URL is %s, %v; want %s", gethURL, err, url)
	}
	names := zone(theirs.ToTXT(domain))
	read, err := (&dnsdisc.Discovery{Resolver: names, Rate: 1e6}).Fetch(t.Context(), url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if l, err := read.List(ourKey.Public()); err != nil || len(l.Nodes) != len(records) {
		t.Errorf("List = %v, %v from the list of geth; want %d nodes", l, err, len(records))
	}
	for name, text := range ours.Names(domain) {
		if name != domain && names[name] != text {
			t.Errorf("name %s: geth has %q, Kith has %q", name, names[name], text)
		}
	}
}
