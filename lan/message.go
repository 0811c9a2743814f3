package lan

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"kith/node"
)

// The DNS records of a node. LABEL identifies the node, see labelOf.
//
//	_services._dns-sd._udp.local.   PTR    _kith._tcp.local.
//	_kith._tcp.local.               PTR    LABEL._kith._tcp.local.
//	LABEL._kith._tcp.local.         SRV    port and LABEL.local.
//	                                TXT    enr=enr:…, and what does not fit into 255 bytes as enr2=…;
//	                                       for a member of a cluster cluster=NAME/ID
//	LABEL.local.                    A, AAAA
//
// Every announcement contains all of them in one message, whatever the query was.
const (
	services = "_services._dns-sd._udp.local."
	service  = "_kith._tcp.local."
	local    = "local."

	enrKey, clusterKey = "enr", "cluster" // keys in the TXT record
)

const (
	// longTTL and shortTTL are how long others may keep our records. The short one is for those
	// with our address (RFC 6762, section 10).
	longTTL  = 75 * time.Minute
	shortTTL = 2 * time.Minute
	// replyTTL is the longest for programs that send one query from another port (section 6.7).
	replyTTL = 10 * time.Second
	// flush is a bit in the class of a record: the message has all records of this name and type,
	// so others drop older ones (section 10.2).
	flush = 1 << 15
	// maxMessage is the maximum size of a message (section 17). Longer ones are ignored.
	maxMessage = 9000
	// maxString is the maximum length of a string in a TXT record.
	maxString = 255
)

// An announcement describes a node that accepts connections.
type announcement struct {
	label   string // in the names of its records
	key     string // the kind of text: enrKey or clusterKey
	text    string // identifies the node
	port    uint16
	addrs   []netip.Addr // of the node on the link where it is announced
	goodbye bool         // the node leaves
}

// labelOf returns half of the node's ID in hexadecimal, enough to be unique.
func labelOf(id node.ID) string { return id.Hex()[:32] }

func name(text string) dnsmessage.Name { return dnsmessage.MustNewName(text) }

// pack encodes the announcement for the group, or as an ordinary DNS response to the query q (RFC
// 6762, section 6.7).
func (a *announcement) pack(q *query) ([]byte, error) {
	instance, host := name(a.label+"."+service), name(a.label+"."+local)
	head := func(of dnsmessage.Name, ttl time.Duration, class dnsmessage.Class) dnsmessage.ResourceHeader {
		switch {
		case a.goodbye:
			ttl = 0
		case q != nil:
			ttl, class = min(ttl, replyTTL), 0
		}
		return dnsmessage.ResourceHeader{Name: of, Class: dnsmessage.ClassINET | class, TTL: uint32(ttl / time.Second)}
	}
	m := dnsmessage.Message{Response: true, Authoritative: true}
	if q != nil {
		m.ID, m.Questions = q.id, q.questions
	}
	add := func(h dnsmessage.ResourceHeader, body dnsmessage.ResourceBody) {
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: h, Body: body})
	}
	if !a.goodbye { // the type of service remains while other nodes are present
		add(head(name(services), longTTL, 0), &dnsmessage.PTRResource{PTR: name(service)})
	}
	add(head(name(service), longTTL, 0), &dnsmessage.PTRResource{PTR: instance})
	add(head(instance, shortTTL, flush), &dnsmessage.SRVResource{Port: a.port, Target: host})
	add(head(instance, longTTL, flush), &dnsmessage.TXTResource{TXT: a.strings()})
	for _, addr := range a.addrs {
		if addr.Is4() {
			add(head(host, shortTTL, flush), &dnsmessage.AResource{A: addr.As4()})
		} else {
			add(head(host, shortTTL, flush), &dnsmessage.AAAAResource{AAAA: addr.As16()})
		}
	}
	return m.Pack()
}

func (a *announcement) strings() []string {
	first := min(len(a.text), maxString-len(a.key+"="))
	all := []string{a.key + "=" + a.text[:first]}
	if rest := a.text[first:]; rest != "" {
		all = append(all, a.key+"2="+rest)
	}
	return all
}

// packQuery encodes a query for all nodes except the known ones, with the time for which we still
// know them (RFC 6762, section 7.1).
func packQuery(known map[string]time.Duration) ([]byte, error) {
	m := dnsmessage.Message{Questions: []dnsmessage.Question{{Name: name(service), Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}}}
	for label, left := range known {
		m.Answers = append(m.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: name(service), Class: dnsmessage.ClassINET, TTL: uint32(left / time.Second)},
			Body:   &dnsmessage.PTRResource{PTR: name(label + "." + service)},
		})
	}
	return m.Pack()
}

// A message is the relevant content of a received message.
type message struct {
	query         *query // nil if it does not request our announcement
	announcements []announcement
}

// A query is what a response to a single program repeats.
type query struct {
	id        uint16
	questions []dnsmessage.Question
}

// parse parses a message; label is that of this node.
func parse(b []byte, label string) (message, error) {
	var m dnsmessage.Message
	if err := m.Unpack(b); err != nil {
		return message{}, err
	}
	if m.Response {
		return message{announcements: findAnnouncements(append(m.Answers, m.Additionals...))}, nil
	}
	instance := label + "." + service
	forUs := slices.ContainsFunc(m.Questions, func(q dnsmessage.Question) bool {
		return slices.Contains([]string{services, service, instance, label + "." + local}, lower(q.Name))
	})
	known := slices.ContainsFunc(m.Answers, func(r dnsmessage.Resource) bool {
		ptr, ok := r.Body.(*dnsmessage.PTRResource)
		return ok && lower(ptr.PTR) == instance && time.Duration(r.Header.TTL)*time.Second >= longTTL/2
	})
	if !forUs || known {
		return message{}, nil
	}
	return message{query: &query{m.ID, m.Questions}}, nil
}

func lower(n dnsmessage.Name) string { return strings.ToLower(n.String()) }

// findAnnouncements combines the records of each node, which are always in the same message. A node
// without an SRV or TXT record is ignored.
func findAnnouncements(all []dnsmessage.Resource) []announcement {
	servers := make(map[string]*dnsmessage.SRVResource)
	addrs := make(map[string][]netip.Addr)
	for _, r := range all {
		name := lower(r.Header.Name)
		switch body := r.Body.(type) {
		case *dnsmessage.SRVResource:
			servers[name] = body
		case *dnsmessage.AResource:
			addrs[name] = append(addrs[name], netip.AddrFrom4(body.A))
		case *dnsmessage.AAAAResource:
			addrs[name] = append(addrs[name], netip.AddrFrom16(body.AAAA))
		}
	}
	var found []announcement
	for _, r := range all {
		txt, ok := r.Body.(*dnsmessage.TXTResource)
		label, ours := strings.CutSuffix(lower(r.Header.Name), "."+service)
		srv := servers[label+"."+service]
		if !ok || !ours || srv == nil {
			continue
		}
		a := announcement{label: label, port: srv.Port, addrs: addrs[lower(srv.Target)], goodbye: r.Header.TTL == 0}
		for _, text := range txt.TXT {
			switch key, value, _ := strings.Cut(text, "="); key {
			case enrKey, clusterKey:
				a.key, a.text = key, value
			case a.key + "2":
				a.text += value
			}
		}
		if a.text != "" && a.port != 0 {
			found = append(found, a)
		}
	}
	return found
}
