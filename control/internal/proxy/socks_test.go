package proxy

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestSOCKS_Requests(t *testing.T) {
	r := newRig(t, everyUser, webServer(t, hello))
	for _, test := range []struct {
		name, request string
		code          byte
		dials         string
	}{
		{"member", socksRequest("DB1.kith.", 5432), 0, "DB1.kith:5432"},
		{"service", socksRequest("web.service.kith", 80), 0, "web.service.kith:80"},
		{"URL for browsers", socksRequest("db1.localhost", r.Addr().Port()), 0, "db1.kith:80"},
		{"port in the name", socksRequest("3000.db1.localhost", 80), 0, "db1.kith:3000"},
		{"name without a domain", socksRequest("db1", 80), 2, ""},
		{"empty name", socksRequest("", 80), 2, ""},
		{"port 0", socksRequest("db1.kith", 0), 1, ""},
		{"BIND", socksGreeting + "\x05\x02\x00\x03\x06a.kith\x00\x50", 7, ""},
		{"UDP", socksGreeting + "\x05\x03\x00\x03\x06a.kith\x00\x50", 7, ""},
		{"unknown type of address", socksGreeting + "\x05\x01\x00\x09", 8, ""},
		{"other version", socksGreeting + "\x04\x01\x00\x03", 1, ""},
	} {
		if code, dials := r.socksCode(test.request), r.takeDials(); code != test.code || dials != test.dials {
			t.Errorf("%s: reply %d after dialling %q, want %d and %q", test.name, code, dials, test.code, test.dials)
		}
	}
}

func TestSOCKS_Methods(t *testing.T) {
	r, _ := newRawRig(t)
	expect(t, r.send("\x05\x03\x01\x02\x00"), "\x05\x00")
	if got, err := io.ReadAll(r.send("\x05\x01\x02")); string(got) != "\x05\xff" {
		t.Errorf("the answer to a client that needs a password is %q, %v", got, err)
	}
}

// The parser reads exactly the request, because the rest belongs to the service.
func FuzzReadSOCKSRequest(f *testing.F) {
	f.Add([]byte(socksRequest("db1.kith", 22)[len(socksGreeting):] + "data"))
	f.Add([]byte("\x05\x01\x00\x01\x7f\x00\x00\x01\x00\x50"))
	f.Add([]byte("\x05\x01\x00\x04" + strings.Repeat("\x00", 15) + "\x01\x00\x50"))
	f.Fuzz(func(t *testing.T, data []byte) {
		in := bytes.NewReader(data)
		host, port, err := readSOCKSRequest(in)
		if err != nil {
			return
		}
		read := data[:len(data)-in.Len()]
		size := map[byte]int{addressIPv4: 10, addressIPv6: 22, addressName: 7 + len(host)}[data[3]]
		if len(read) != size || data[3] == addressName && string(read[3:]) != socksRequest(host, port)[6:] {
			t.Errorf("has read %q as %q, %d", read, host, port)
		}
	})
}
