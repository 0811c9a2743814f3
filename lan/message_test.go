package lan

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const record = "enr:-IS4QHCYrYZbAKWCBRlAy5zzaDZXJBGkcnh4MHcBFZntXNFrdvJjX04jRzjzCBOonrkTfj499SZuOh8R33Ls8RRcy5wBgmlkgnY0gmlwhH8AAAGJc2VjcDI1NmsxoQPKY0yuDUmstAHYpMa2_oxVtw0RW_QAdpzBQA8yWM0xOIN1ZHCCdl8"

var addrs = []netip.Addr{netip.MustParseAddr("192.0.2.7"), netip.MustParseAddr("fe80::7")}

func packed(t testing.TB, a announcement) []byte {
	t.Helper()
	a.addrs = addrs
	b, err := a.pack(nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Nodes of other versions parse these messages, so they must not change.
func TestPack_Golden(t *testing.T) {
	query, err := packQuery(map[string]time.Duration{"a448f24c6d18e575453db13171562b71": time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"offer": packed(t, announcement{label: "a448f24c6d18e575453db13171562b71", key: enrKey, text: record, port: 30303}),
		"query": query,
	} {
		want, err := os.ReadFile("testdata/" + name + ".hex")
		if err != nil {
			t.Fatal(err)
		}
		if got := hex.EncodeToString(b); got != strings.TrimSpace(string(want)) {
			t.Errorf("%s is\n%s\nwant\n%s", name, got, want)
		}
	}
}

// A program that sends a query from another port may be an ordinary DNS resolver.
func TestPack_ReplyIsOrdinaryDNS(t *testing.T) {
	question := dnsmessage.Question{Name: name(service), Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}
	ask := dnsmessage.Message{ID: 77, Questions: []dnsmessage.Question{question}}
	b, err := ask.Pack()
	if err != nil {
		t.Fatal(err)
	}
	m, err := parse(b, "a")
	if err != nil || m.query == nil {
		t.Fatalf("parse = %+v, %v; want a query", m, err)
	}
	a := announcement{label: "a", key: enrKey, text: record, port: 1, addrs: addrs}
	if b, err = a.pack(m.query); err != nil {
		t.Fatal(err)
	}
	var reply dnsmessage.Message
	if err := reply.Unpack(b); err != nil || reply.ID != 77 || !reply.Response || !slices.Equal(reply.Questions, ask.Questions) {
		t.Errorf("reply = %+v, %v; want a response with the ID and the question", reply, err)
	}
	for _, r := range reply.Answers {
		if r.Header.Class != dnsmessage.ClassINET || r.Header.TTL > 10 {
			t.Errorf("%v %v has class %v and TTL %d, want the class IN and at most 10 s", r.Header.Name, r.Header.Type, r.Header.Class, r.Header.TTL)
		}
	}
}

func TestParse_Announcements(t *testing.T) {
	for _, size := range []int{1, 251, 252, 404} { // one string of the TXT record, or two
		want := announcement{label: "a.b", key: enrKey, text: strings.Repeat("x", size), port: 7, addrs: addrs}
		for _, want.goodbye = range []bool{false, true} {
			m, err := parse(packed(t, want), "other")
			if err != nil || m.query != nil || len(m.announcements) != 1 || !reflect.DeepEqual(m.announcements[0], want) {
				t.Errorf("parse = %+v, %v; want %+v", m, err, want)
			}
		}
	}
}

func TestParse_Queries(t *testing.T) {
	const us = "a448f24c6d18e575453db13171562b71"
	known := func(label string, left time.Duration) []byte {
		b, err := packQuery(map[string]time.Duration{label: left})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	about := func(names ...string) []byte {
		var m dnsmessage.Message
		for _, n := range names {
			m.Questions = append(m.Questions, dnsmessage.Question{Name: name(n), Type: dnsmessage.TypeALL, Class: dnsmessage.ClassINET | flush})
		}
		b, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for what, c := range map[string]struct {
		message []byte
		query   bool
	}{
		"all nodes, another is known":       {known("other", time.Hour), true},
		"all nodes, we are known":           {known(us, time.Hour), false},
		"all nodes, we are about to expire": {known(us, longTTL/2-time.Second), true},
		"all services":                      {about("x.local.", services), true},
		"our service":                       {about("A448F24C6D18E575453DB13171562B71._Kith._tcp.local."), true},
		"our host":                          {about(us + ".local."), true},
		"another host":                      {about("b448f24c6d18e575453db13171562b71.local."), false},
		"another service":                   {about("_http._tcp.local."), false},
		"an announcement":                   {packed(t, announcement{label: us, key: enrKey, text: record, port: 1}), false},
	} {
		if m, err := parse(c.message, us); err != nil || (m.query != nil) != c.query {
			t.Errorf("%s: parse = %+v, %v; want query %v", what, m, err, c.query)
		}
	}
}

// Any machine on the network can send large messages with hundreds of records, so the cost of
// parsing must be proportional to their number.
func TestParse_LinearCost(t *testing.T) {
	long := strings.Repeat(strings.Repeat("A", 60)+".", 3)
	cost := func(n int) float64 {
		m := dnsmessage.Message{Response: true}
		for i := range n {
			h := dnsmessage.ResourceHeader{Name: name(fmt.Sprintf("%d.%s%s", i, long, service)), Class: dnsmessage.ClassINET}
			m.Answers = append(m.Answers,
				dnsmessage.Resource{Header: h, Body: &dnsmessage.TXTResource{TXT: []string{"enr=x"}}},
				dnsmessage.Resource{Header: h, Body: &dnsmessage.SRVResource{Port: uint16(i + 1), Target: name(".")}})
		}
		b, err := m.Pack()
		if err != nil || len(b) > maxMessage {
			t.Fatalf("message of %d bytes, %v; want at most %d", len(b), err, maxMessage)
		}
		got, err := parse(b, "us")
		if err != nil || len(got.announcements) != n || got.announcements[n-1].port != uint16(n) {
			t.Fatalf("%d announcements, %v; want %d", len(got.announcements), err, n)
		}
		return testing.AllocsPerRun(1, func() { _, _ = parse(b, "us") })
	}
	few, many := cost(20), cost(200)
	if many > 20*few {
		t.Errorf("parsing 200 records takes %.0f allocations, 20 records %.0f", many, few)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(packed(f, announcement{label: "a", key: enrKey, text: record, port: 30303}))
	f.Add(packed(f, announcement{label: "a", key: enrKey, text: strings.Repeat("x", 400), port: 1, goodbye: true}))
	query, _ := packQuery(map[string]time.Duration{"a": time.Hour})
	f.Add(query)
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parse(b, "a")
		if err != nil {
			return
		}
		for _, a := range m.announcements {
			if len(a.text) > len(b) || a.port == 0 || a.text == "" {
				t.Errorf("parse(%x) returns the invalid announcement %+v", b, a)
			}
		}
	})
}
