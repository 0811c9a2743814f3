package httpproxy

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	for setting, want := range map[string]string{
		"http://p": "p:80", "p:3128": "p:3128", "HTTP://u:a%2Fb@[::1]:8/": "[::1]:8", "u:a@b@p:1": "p:1",
		"true": "", "https://p": "", "socks5://p:1": "", "http://p:0": "", "http://:1": "",
		"http://u:12/3@p:1": "", "http://u:12#3@p:1": "", "http://u:100%@p:1": "",
	} {
		p, err := Find(setting)
		if want == "" && err != ErrSetting || want != "" && (err != nil || p.Addr != want) {
			t.Errorf("Find(%q) = %v, %v, want %q", setting, p, err, want)
		}
	}
}

func TestFind_Environment(t *testing.T) {
	for Variable() != "" {
		t.Setenv(Variable(), "")
	}
	if p, err := Find(Env); p != nil || err != nil {
		t.Errorf("Find(env) without variables = %v, %v, want no proxy", p, err)
	}
	t.Setenv("HTTPS_PROXY", "socks5://u:sesame@p:1")
	if _, err := Find(Env); !errors.Is(err, ErrSetting) || strings.Contains(err.Error(), "sesame") {
		t.Errorf("Find(env) = %v, want ErrSetting without the password", err)
	}
	t.Setenv("HTTPS_PROXY", "p:1")
	t.Setenv("NO_PROXY", ".Corp.test, 10.0.0.0/8,db:5,2.1")
	if p, err := Find(""); p != nil || err != nil {
		t.Errorf("Find without a setting = %v, %v, want no proxy", p, err)
	}
	p, err := Find(Env)
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]bool{
		"a.corp.test:1": true, "corp.test:1": true, "10.1.1.1:1": true, "db:5": true, "[::1]:1": true,
		"acorp.test:1": false, "db:6": false, "192.0.2.1:1": false,
	} {
		if got := p.Exempts(address); got != want {
			t.Errorf("Exempts(%s) = %v, want %v", address, got, want)
		}
	}
}

// These are the entries that net/http reads differently.
func TestExempts_UnlikeGo(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "p:1")
	for _, tt := range []struct {
		entry, address string
		want           bool
	}{
		{".corp.test", "corp.test:443", true},
		{"*.corp.test", "corp.test:443", true},
		{"a.test b.test", "b.test:443", true},
		{"corp.test:443", "a.corp.test:443", false},
		{".corp.test:443", "a.corp.test:443", false},
		{"2001:db8:0::1", "[2001:db8::1]:443", false},
		{"bücher.test", "xn--bcher-kva.test:443", false},
	} {
		t.Setenv("NO_PROXY", tt.entry)
		if got := mustFind(t, EnvOrDirect).Exempts(tt.address); got != tt.want {
			t.Errorf("with NO_PROXY=%s, Exempts(%s) = %v, want %v", tt.entry, tt.address, got, tt.want)
		}
	}
}

type duplex struct {
	io.Reader
	io.Writer
}

var responses = map[string]error{
	"HTTP/1.0 200 OK\r\nVia: x\r\n\r\n":                    nil,
	"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204\n\n":        nil,
	"HTTP/1.1 407 wrong: sesame\r\n\r\n":                   StatusError(407),
	"SSH-2.0\r\n":                                          errNotHTTP,
	"HTTP/1.1 200 OK\r\n":                                  errIncomplete,
	"HTTP/1.1 200" + strings.Repeat(" ", 1<<14) + "OK\n\n": errIncomplete,
}

func TestConnect(t *testing.T) {
	p, err := Find("http://u:a%2Fb@p:1")
	if err != nil {
		t.Fatal(err)
	}
	const request = "CONNECT s:443 HTTP/1.1\r\nHost: s:443\r\nUser-Agent: kith\r\nProxy-Authorization: Basic dTphL2I=\r\n\r\n"
	for response, want := range responses {
		var sent strings.Builder
		r := strings.NewReader(response + "data")
		err := p.Connect(duplex{r, &sent}, "s:443")
		if err != want || sent.String() != request || err == nil && r.Len() != len("data") {
			t.Errorf("%.40q: Connect = %v, sends %q and leaves %d bytes, want %v", response, err, &sent, r.Len(), want)
		}
	}
	if err := p.Connect(duplex{}, "s\r\nX:1"); err != errAddress {
		t.Errorf("Connect with a line break = %v, want %v", err, errAddress)
	}
}

func FuzzReadResponse(f *testing.F) {
	for response := range responses {
		f.Add(response)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := strings.NewReader(text)
		err := readResponse(r)
		if read := text[:len(text)-r.Len()]; err == nil && !strings.HasSuffix(strings.ReplaceAll(read, "\r", ""), "\n\n") {
			t.Errorf("the tunnel begins after %q, want after an empty line", read)
		}
	})
}
