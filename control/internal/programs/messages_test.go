package programs_test

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kith/control/internal/admin/admintest"
	"kith/control/internal/frames/framestest"
)

func dialFake(t *testing.T) net.Conn {
	t.Helper()
	conn, err := net.Dial("unix", admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), "x.sock")).Path())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestMessages_OtherVersion(t *testing.T) {
	conn := dialFake(t)
	if _, err := io.WriteString(conn, "POST /v1/messages HTTP/1.1\r\nHost: kith\r\nConnection: Upgrade, close\r\nUpgrade: kith-messages/9\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if text := string(answer); err != nil || !strings.Contains(text, " 400 ") || !strings.Contains(text, "this node has kith-messages/1") {
		t.Errorf("the node answered %q, %v", text, err)
	}
}

func TestMessages_InvalidFrames(t *testing.T) {
	for name, c := range map[string]struct{ frame, want string }{
		"length":       {"\xff\xff\xff\xff\x01\x00\x00\x00\x01", "a length of 4294967295 bytes"},
		"request":      {"\x00\x00\x00\x06\x02\x00\x00\x00\x01x", "a request of 1 bytes"},
		"send":         {"\x00\x00\x00\x06\x03\x00\x00\x00\x01x", "a send of 1 bytes"},
		"id in use":    {strings.Repeat("\x00\x00\x00\x23\x01\x00\x00\x00\x01"+`{"do":"members","watch":true} `, 2), "operation 1 is already in progress"},
		"unknown type": {"\x00\x00\x00\x06\x63\x00\x00\x00\x01x\x00\x00\x00\x01\x00", "a length of 1 bytes"}, // the first frame is ignored
	} {
		conn := dialFake(t)
		c2, err := framestest.Open(conn, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, c.frame+"\x00\x00\x00\x00\x00"); err != nil {
			t.Fatal(err)
		}
		e, ok := errors.AsType[*framestest.Error](c2.Done())
		if !ok || e.Code != "EINVAL" || !strings.Contains(e.Message, c.want) {
			t.Errorf("%s: the connection ended with %v, want %s", name, c2.Done(), c.want)
		}
	}
}

// With a token file, a program must send the token.
func TestMessages_Token(t *testing.T) {
	c := admintest.Open(t, admintest.New("a"), filepath.Join(admintest.ShortDir(t), "x.token"))
	text, err := os.ReadFile(c.Path())
	var file struct{ Address, Token string }
	if err := errors.Join(err, json.Unmarshal(text, &file)); err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"wrong", file.Token} {
		conn, err := net.Dial("tcp", file.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		p, err := framestest.Open(conn, token)
		if (err == nil) != (token == file.Token) {
			t.Errorf("token %s: %v", token, err)
		}
		if err != nil {
			continue
		}
		var status struct{ Name string }
		if _, err := p.Do(t.Context(), `{"do":"status"}`, &status); err != nil || status.Name != "a" {
			t.Errorf("status = %+v, %v", status, err)
		}
	}
}
