package nat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode"

	"kith/internal/tier"
)

// mapOnce adds, renews and removes a mapping. It returns the external address and the router's
// mappings before the removal.
func mapOnce(t *testing.T, f *fakeRouter, s search, proto string) (netip.AddrPort, string, error) {
	t.Helper()
	mapper := &Mapper{searches: []search{s}}
	m := mapping{proto, 30303, 30303, nil}
	var r router
	l, err := retryTimeouts(func() (l lease, err error) {
		r, l, err = mapper.find(t.Context(), m)
		return l, err
	})
	if err != nil {
		return l.external, f.mappings(), err
	}
	m.external = l.external.Port()
	renewed, err := retryTimeouts(func() (lease, error) { return addMapping(t.Context(), r, m) })
	if err != nil || renewed != l {
		t.Errorf("%v: renewed lease = %v, %v; want %v", r, renewed, err, l)
	}
	during := f.mappings()
	if err := r.remove(t.Context(), m); err != nil {
		t.Errorf("%v: remove = %v", r, err)
	}
	return l.external, during, nil
}

// retryTimeouts repeats a call that has timed out, which happens on a busy machine.
func retryTimeouts(call func() (lease, error)) (l lease, err error) {
	for range 20 {
		if l, err = call(); !errors.Is(err, ErrNoRouter) && !errors.Is(err, errTimeout) {
			break
		}
	}
	return l, err
}

func TestProtocols(t *testing.T) {
	tier.Slow(t)
	const mapped = "TCP 30303:127.0.0.1:30303"
	const mappedNext = "TCP 30303:127.0.0.9:30303 TCP 30304:127.0.0.1:1 TCP 30305:127.0.0.1:30303"
	inUse := func(f *fakeRouter) { f.mapped["TCP 30303"], f.mapped["TCP 30304"] = "127.0.0.9:30303", "127.0.0.1:1" }
	for name, x := range map[string]struct {
		proto    string
		quirks   quirks
		before   func(*fakeRouter)
		search   func(*fakeRouter) search
		want     string // external address
		mappings string
	}{
		"PCP":                              {"tcp", quirks{version: 2}, nil, pcpOf, external + ":30303", mapped},
		"PCP, UDP":                         {"udp", quirks{}, nil, pcpOf, external + ":30303", "UDP 30303:127.0.0.1:30303"},
		"PCP, port in use":                 {"tcp", quirks{}, inUse, pcpOf, external + ":30305", mappedNext},
		"NAT-PMP":                          {"tcp", quirks{version: 1}, nil, pmpOf, external + ":30303", mapped},
		"NAT-PMP, UDP":                     {"udp", quirks{}, nil, pmpOf, external + ":30303", "UDP 30303:127.0.0.1:30303"},
		"NAT-PMP, port in use":             {"tcp", quirks{}, inUse, pmpOf, external + ":30305", mappedNext},
		"UPnP":                             {"tcp", quirks{}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, UDP":                        {"udp", quirks{}, nil, upnpOf, external + ":30303", "UDP 30303:127.0.0.1:30303"},
		"UPnP, version 1":                  {"tcp", quirks{service: "schemas-upnp-org:service:WANIPConnection:1"}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, PPP":                        {"tcp", quirks{service: "schemas-upnp-org:service:WANPPPConnection:1"}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, port in use":                {"tcp", quirks{}, inUse, upnpOf, external + ":30305", mappedNext},
		"UPnP, only permanent mappings":    {"tcp", quirks{permanent: 725}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, invalid time limit":         {"tcp", quirks{permanent: 402}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, port in use, action failed": {"tcp", quirks{conflict: 501, noQuery: true}, inUse, upnpOf, external + ":30305", mappedNext},
		"UPnP, old names":                  {"tcp", quirks{service: "dslforum-org:service:WANPPPConnection:1"}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, any device":                 {"tcp", quirks{rootOnly: true}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, loopback address":           {"tcp", quirks{location: "[::1]"}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, old URLBase": {"tcp", quirks{}, func(f *fakeRouter) {
			f.quirks.base = "<URLBase>" + strings.Replace(f.web.URL, "127.0.0.1", "10.0.0.9", 1) + "</URLBase>"
		}, upnpOf, external + ":30303", mapped},
		"UPnP, no renewal":                {"tcp", quirks{noRenewal: true}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, no renewal, action failed": {"tcp", quirks{conflict: 501, noRenewal: true}, nil, upnpOf, external + ":30303", mapped},
		"UPnP, mapping from an old run":   {"tcp", quirks{}, func(f *fakeRouter) { f.mapped["TCP 30303"] = "127.0.0.1:30303" }, upnpOf, external + ":30303", mapped},
	} {
		f := newFakeRouter(t, x.quirks, external)
		if x.before != nil {
			x.before(f)
		}
		before := f.mappings()
		got, during, err := mapOnce(t, f, x.search(f), x.proto)
		if err != nil || got != netip.MustParseAddrPort(x.want) || during != x.mappings {
			t.Errorf("%s: mapped at %v, %v, mappings %q; want %s, %q", name, got, err, during, x.want, x.mappings)
		}
		if after := f.mappings(); after != before && name != "UPnP, mapping from an old run" {
			t.Errorf("%s: mappings after the removal: %q, want %q", name, after, before)
		}
	}
}

// Routers send documents that are not valid XML.
func TestUPnP_InvalidDocuments(t *testing.T) {
	for name, mangle := range map[string]func(string) string{
		"ISO-8859-1": func(s string) string {
			s = strings.Replace(s, `"1.0"`, `"1.0" encoding="ISO-8859-1"`, 1)
			return strings.Replace(s, "Router", "Routeur d'acc\xe8s", 1)
		},
		"undeclared encoding": func(s string) string { return strings.Replace(s, "Router", "\xc2\xb7\xd3\xc9", 1) },
		"ampersand":           func(s string) string { return strings.Replace(s, "Router", "R & D &eacute;", 1) },
		"byte order mark":     func(s string) string { return "\ufeff" + s },
		"zero byte":           func(s string) string { return s + "\x00" },
		"control character":   func(s string) string { return strings.Replace(s, "Router", "R\x01", 1) },
		"missing end tag":     func(s string) string { return strings.Replace(s, "</friendlyName>", "", 1) },
		"missing end":         func(s string) string { return strings.TrimSuffix(strings.TrimSuffix(s, "</root>"), "</s:Envelope>") },
		"missing namespaces": func(s string) string {
			return regexp.MustCompile(` xmlns(:\w)?="[^"]*"`).ReplaceAllString(s, "")
		},
		"white space": func(s string) string { return regexp.MustCompile(`>([^< ]+)<`).ReplaceAllString(s, ">\r\n\t$1 <") },
		"no header":   func(s string) string { return strings.TrimPrefix(s, `<?xml version="1.0"?>`) },
		"capitals": func(s string) string {
			return strings.ReplaceAll(strings.ReplaceAll(s, "faultcode", "faultCode"), "errorCode", "ErrorCode")
		},
	} {
		f := newFakeRouter(t, quirks{mangle: mangle, permanent: 725}, external)
		got, mappings, err := mapOnce(t, f, descriptionOf(f), "tcp")
		if err != nil || got.String() != external+":30303" || mappings != "TCP 30303:127.0.0.1:30303" {
			t.Errorf("%s: mapped at %v, %v, mappings %q", name, got, err, mappings)
		}
	}
}

func pcpOf(f *fakeRouter) search  { return searchPCP(f.server) }
func pmpOf(f *fakeRouter) search  { return searchPMP(f.server) }
func upnpOf(f *fakeRouter) search { return searchUPnP(f.search) }

// descriptionOf reads the description without a search, which would continue until its timeout.
func descriptionOf(f *fakeRouter) search {
	return func(ctx context.Context, found func(router)) {
		at, _ := url.Parse(f.web.URL + "/root.xml")
		for _, r := range upnpRouters(ctx, at) {
			found(r)
		}
	}
}

func TestProtocols_Errors(t *testing.T) {
	for name, x := range map[string]struct {
		quirks   quirks
		external string
		search   func(*fakeRouter) search
		want     string
	}{
		"PCP":                    {quirks{pcpCode: 2}, external, pcpOf, "PCP at 127.0.0.1: not authorized"},
		"PCP, unknown code":      {quirks{pcpCode: 99}, external, pcpOf, "PCP at 127.0.0.1: error 99"},
		"PCP, private address":   {quirks{}, "10.0.0.1", pcpOf, "PCP at 127.0.0.1: external address 10.0.0.1: the router is behind another NAT"},
		"NAT-PMP, no address":    {quirks{}, "0.0.0.0", pmpOf, "NAT-PMP at 127.0.0.1: the router has no public address: it is not connected, or behind another NAT"},
		"UPnP":                   {quirks{upnpCode: 606}, external, descriptionOf, "UPnP at 127.0.0.1: not authorized"},
		"UPnP, unknown code":     {quirks{upnpCode: 402}, external, descriptionOf, "UPnP at 127.0.0.1: error 402"},
		"UPnP, all ports in use": {quirks{upnpCode: 718}, external, descriptionOf, "UPnP at 127.0.0.1: the external ports are in use"},
		"UPnP, no address":       {quirks{}, "", descriptionOf, "UPnP at 127.0.0.1: the router has no public address: it is not connected, or behind another NAT"},
	} {
		f := newFakeRouter(t, x.quirks, x.external)
		_, mappings, err := mapOnce(t, f, x.search(f), "tcp")
		if err == nil || err.Error() != "nat: map tcp port 30303: "+x.want || mappings != "" {
			t.Errorf("%s: %v, mappings %q; want %s", name, err, mappings, x.want)
		}
	}
}

// The mappings of two protocols would replace each other.
func TestMap_OneProtocol(t *testing.T) {
	f := newFakeRouter(t, quirks{}, external)
	m := &Mapper{searches: []search{pcpOf(f), pmpOf(f), upnpOf(f)}}
	var stopped time.Time
	for at, err := range m.Map(t.Context(), "tcp", 30303) {
		if errors.Is(err, ErrNoRouter) || errors.Is(err, errTimeout) {
			continue // the machine is busy; Map retries
		}
		if err != nil || at.String() != external+":30303" || f.mappings() != "TCP 30303:127.0.0.1:30303" {
			t.Errorf("Map yields %v, %v with the mappings %q", at, err, f.mappings())
		}
		stopped = time.Now()
		break
	}
	if took := time.Since(stopped); f.mappings() != "" && took < removeTimeout { // otherwise the removal has timed out
		t.Errorf("mappings at the end: %q, want none", f.mappings())
	}
}

// A router that supports only NAT-PMP responds to PCP with an error, and the reverse. It does not
// count as found.
func TestSearch_WrongVersion(t *testing.T) {
	tier.Slow(t)
	for version, s := range map[byte]func(*fakeRouter) search{1: pcpOf, 2: pmpOf} {
		f := newFakeRouter(t, quirks{version: version}, external)
		ctx, stop := context.WithCancel(t.Context())
		f.mu.Lock()
		f.onPacket = func(n int) {
			if n == 2 { // the response to the first packet was ignored
				stop()
			}
		}
		f.mu.Unlock()
		s(f)(ctx, func(r router) { t.Errorf("found %v on a router that does not support it", r) })
		stop()
	}
}

// A router that responds slowly is asked for a mapping only once.
func TestAdd_SlowRouter(t *testing.T) {
	tier.Integration(t)
	for _, of := range []func(netip.AddrPort) router{
		func(at netip.AddrPort) router { return pcpRouter{at} },
		func(at netip.AddrPort) router { return pmpRouter{at} },
	} {
		requests, began := 2, time.Time{}
		for requests != 1 && time.Since(began) > addWait { // again if the machine was too slow
			f := newFakeRouter(t, quirks{}, external)
			f.mu.Lock()
			f.onPacket = func(int) { time.Sleep(2 * firstWait) }
			f.mu.Unlock()
			began = time.Now()
			if _, err := of(f.server).add(t.Context(), mapping{"tcp", 30303, 30303, nil}); err != nil {
				t.Fatal(err)
			}
			f.mu.Lock()
			requests = f.adds
			f.mu.Unlock()
		}
		if requests != 1 {
			t.Errorf("%T: %d requests, want 1", of(netip.AddrPort{}), requests)
		}
	}
}

func TestPCPRequest(t *testing.T) {
	m := mapping{"udp", 0x765f, 0x1234, []byte("secret")}
	got := pcpRouter{}.request(netip.MustParseAddr("192.168.1.5"), m, leaseTime)
	want := slices.Concat(
		[]byte{2, 1, 0, 0, 0, 0, 0, 240},
		[]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 192, 168, 1, 5},
		pcpRouter{}.nonce(m)[:12], []byte{17, 0, 0, 0, 0x76, 0x5f, 0x12, 0x34},
		[]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0, 0, 0, 0},
	)
	if !slices.Equal(got, want) {
		t.Errorf("request is\n%x, want\n%x", got, want)
	}
}

// After a crash, a router that supports PCP gives the mapping back to a program with the same
// secret, but not to others.
func TestWithSecret(t *testing.T) {
	f := newFakeRouter(t, quirks{}, external)
	add := func(secret string) error {
		m := (&Mapper{searches: []search{pcpOf(f)}}).WithSecret([]byte(secret))
		_, err := retryTimeouts(func() (lease, error) {
			_, l, err := m.find(t.Context(), m.mapping("tcp", 30303))
			return l, err
		})
		return err
	}
	if err := errors.Join(add("a"), add("a")); err != nil {
		t.Errorf("the mapping is not given back: %v", err)
	}
	for _, other := range []string{"b", ""} {
		if err := add(other); err == nil || !strings.Contains(err.Error(), "not authorized") {
			t.Errorf("with the secret %q: %v, want an error", other, err)
		}
	}
	if m := (*Mapper)(nil).WithSecret([]byte("a")); m != nil {
		t.Errorf("a nil Mapper becomes %v", m)
	}
}

func TestParseRoutes(t *testing.T) {
	const table = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n" +
		"eth0\t00000000\t0101A8C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n" +
		"tun0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0\n" +
		"eth0\t0001A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n" +
		"wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0\nx\t00000000\tzz\n"
	if got, want := parseRoutes(table), []netip.Addr{netip.MustParseAddr("192.168.1.1")}; !slices.Equal(got, want) {
		t.Errorf("parseRoutes = %v, want %v", got, want)
	}
}

// The description must be on the responding host, or on another one in a private network.
func TestParseSearchResponse(t *testing.T) {
	const ok, end = "HTTP/1.1 200 OK\r\nLOCATION: ", "\r\n\r\n"
	for _, x := range []struct {
		response, sender, want string
	}{
		{ok + "http://203.0.113.1:5000/x" + end, "203.0.113.1", "http://203.0.113.1:5000/x"},
		{ok + "http://192.168.1.254/x" + end, "192.168.1.1", "http://192.168.1.254/x"},
		{ok + "http://203.0.113.2/x" + end, "203.0.113.1", "http://203.0.113.1/x"},
		{ok + "http://203.0.113.1/x" + end, "192.168.1.1", "http://192.168.1.1/x"},
		{ok + "http://127.0.0.1/x" + end, "192.168.1.1", "http://192.168.1.1/x"},
		{ok + "http://[::1]:1900/x" + end, "192.168.1.1", "http://192.168.1.1:1900/x"},
		{ok + "http://a.example/x" + end, "192.168.1.1", "http://192.168.1.1/x"},
		{ok + "https://192.168.1.1/x" + end, "192.168.1.1", ""},
		{ok + "/x" + end, "192.168.1.1", ""},
		{ok + ":" + end, "192.168.1.1", ""},
		{"HTTP/1.1 200 OK" + end, "192.168.1.1", ""},
		{"HTTP/1.1 404 No\r\nLOCATION: http://192.168.1.1/x" + end, "192.168.1.1", ""},
		{"noise", "192.168.1.1", ""},
	} {
		got := ""
		if at := parseSearchResponse([]byte(x.response), netip.MustParseAddr(x.sender)); at != nil {
			got = at.String()
		}
		if got != x.want {
			t.Errorf("parseSearchResponse(%q) from %s = %q, want %q", x.response, x.sender, got, x.want)
		}
	}
}

// A description can neither make us connect to another host nor be endless.
func TestUPnPRouters_HostileDescriptions(t *testing.T) {
	var requests atomic.Int32
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer elsewhere.Close()
	other := strings.Replace(elsewhere.URL, "127.0.0.1", "localhost", 1)
	endless := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte("<root>"))
		for err := error(nil); err == nil; {
			_, err = w.Write([]byte("<device>" + strings.Repeat("x", 1<<16)))
		}
	}))
	defer endless.Close()
	redirect := httptest.NewServer(http.RedirectHandler(other, http.StatusFound))
	defer redirect.Close()
	for name, x := range map[string]struct {
		quirks quirks
		at     string
		want   int
	}{
		"valid":                    {quirks{}, "", 1},
		"not a router":             {quirks{service: "schemas-upnp-org:service:Toaster:1"}, "", 0},
		"invalid URLBase":          {quirks{base: "<URLBase>:</URLBase>"}, "", 1},
		"URLBase on another host":  {quirks{base: "<URLBase>" + other + "</URLBase>"}, "", 1},
		"endless":                  {quirks{}, endless.URL, 0},
		"redirect to another host": {quirks{}, redirect.URL, 0},
		"connection refused":       {quirks{}, "http://127.0.0.1:1", 0},
	} {
		f := newFakeRouter(t, x.quirks, external)
		at, err := url.Parse(cmp.Or(x.at, f.web.URL+"/root.xml"))
		if err != nil {
			t.Fatal(err)
		}
		all := upnpRouters(t.Context(), at)
		if len(all) != x.want {
			t.Errorf("%s: %d routers, want %d", name, len(all), x.want)
		}
		for _, r := range all {
			if r.at.Hostname() != "127.0.0.1" {
				t.Errorf("%s: requests go to %v, want the host of the description", name, r.at)
			}
		}
	}
	if n := requests.Load(); n > 0 {
		t.Errorf("%d requests were sent to another host, want none", n)
	}
}

// Text from a router could control the terminal.
func TestUPnP_ErrorTextIsOurs(t *testing.T) {
	for name, response := range map[string]string{
		"status":    "HTTP/1.1 500 \x1b[2J\r\nContent-Length: 0\r\n\r\n",
		"no status": "HTTP/1.1 \x1b[2J\r\n\r\n",
		"fault": "HTTP/1.1 500 no\r\nConnection: close\r\n\r\n" + `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>` +
			"<s:Fault><faultcode>x</faultcode><faultstring>\u009b2J</faultstring><errorCode>\u009b2J</errorCode></s:Fault></s:Body></s:Envelope>",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			conn.Write([]byte(response))
			conn.Close()
		}))
		at, err := url.Parse(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		_, err = upnpService{"urn:x", at}.call(t.Context(), "Y")
		if err == nil || strings.ContainsFunc(err.Error(), func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("%s: error %q, want only printable characters", name, fmt.Sprint(err))
		}
		s.Close()
	}
}

func TestUPnP_RemoveKeepsMappingsOfOthers(t *testing.T) {
	f := newFakeRouter(t, quirks{}, external)
	f.mapped["TCP 1"] = "127.0.0.9:1"
	descriptionOf(f)(t.Context(), func(r router) {
		if err := r.remove(t.Context(), mapping{"tcp", 1, 1, nil}); err != nil || f.mappings() != "TCP 1:127.0.0.9:1" {
			t.Errorf("remove = %v, mappings %q; want the other machine's mapping", err, f.mappings())
		}
	})
}

// When this machine gets another local address, the mapping to the old one is replaced, because
// another machine may get that address.
func TestUPnP_OwnAddressChanges(t *testing.T) {
	f := newFakeRouter(t, quirks{}, external)
	at, err := url.Parse(f.web.URL + "/root.xml")
	if err != nil {
		t.Fatal(err)
	}
	r := upnpRouters(t.Context(), at)[0]
	r.own = netip.MustParseAddr("127.0.0.9")
	f.mapped["TCP 30303"] = "127.0.0.9:30303"
	l, err := r.add(t.Context(), mapping{"tcp", 30303, 30303, nil})
	if want := "TCP 30303:127.0.0.1:30303"; err != nil || l.external.Port() != 30303 || f.mappings() != want {
		t.Errorf("add = %v, %v with the mappings %q, want %q", l.external, err, f.mappings(), want)
	}
}

func FuzzResponses(f *testing.F) {
	request := pcpRouter{}.request(netip.MustParseAddr("10.0.0.1"), mapping{"tcp", 1, 1, nil}, 1)
	response := slices.Clone(request)
	response[1] |= pcpResponse
	f.Add(response)
	f.Add(response[:pcpHeader])
	f.Add([]byte{0, 130, 0, 0, 0, 0, 0, 9, 0, 1, 0, 1, 0, 0, 0, 9})
	f.Add([]byte("HTTP/1.1 200 OK\r\nLOCATION: http://10.0.0.1/x\r\n\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if isMapResponse(b, request) {
			if l, err := parseMapResponse(b); err == nil && len(b) < pcpMapSize {
				t.Errorf("parseMapResponse(%x) = %v, want an error", b, l)
			}
		}
		if pmpMatches(2, pmpMapSize)(b) && len(b) < pmpMapSize && pmpError(b) == nil {
			t.Errorf("pmpMatches accepts %x, which is too short", b)
		}
		if at := parseSearchResponse(b, netip.MustParseAddr("10.0.0.1")); at != nil && !netip.MustParseAddr(at.Hostname()).IsPrivate() {
			t.Errorf("parseSearchResponse(%q) = %v, want no public address", b, at)
		}
	})
}

func FuzzElements(f *testing.F) {
	f.Add([]byte(`<?xml version="1.0" encoding="x"?><root><a:URLBase>http://10.0.0.1/ & </a:URLBase><!-- x --><b><![CDATA[<]]>`))
	f.Fuzz(func(t *testing.T, document []byte) {
		for name, text := range elements(document) {
			if name == "" || text == "" || strings.ContainsFunc(text, unicode.IsControl) {
				t.Errorf("element %q has the text %q", name, text)
			}
		}
	})
}
