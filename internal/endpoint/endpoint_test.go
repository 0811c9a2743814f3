package endpoint

import "testing"

func TestParseLocal(t *testing.T) {
	for text, want := range map[string]Local{
		"5432":         {Host: "localhost", Port: 5432},
		"https":        {Host: "localhost", Port: 443},
		":80":          {Port: 80},
		"*:80":         {Port: 80},
		"[::1]:0":      {Host: "::1"},
		"udp:53":       {Host: "localhost", Port: 53, UDP: true},
		"udp::53":      {Port: 53, UDP: true},
		"udp:[::1]:53": {Host: "::1", Port: 53, UDP: true},
		"unix:80":      {Host: "unix", Port: 80},
		"unix:db.sock": {Path: "db.sock"},
		"unix:/a:b/80": {Path: "/a:b/80"},
	} {
		if got, err := ParseLocal(text); got != want || err != nil {
			t.Errorf("ParseLocal(%q) = %+v, %v, want %+v", text, got, err, want)
		}
		if again, err := ParseLocal(want.String()); again != want || err != nil {
			t.Errorf("ParseLocal(%q) = %+v, %v, want %+v", want, again, err, want)
		}
	}
	for _, text := range []string{"", ":", "a:", "65536", "-1", "unix:", "/run/db", "db.sock", "tcp://a:80", "::1"} {
		if got, err := ParseLocal(text); err == nil {
			t.Errorf("ParseLocal(%q) = %+v, want an error", text, got)
		}
	}
}

func TestParseRemote(t *testing.T) {
	for _, test := range []struct {
		text, peer string
		port       uint16
	}{
		{"db1:5432", "db1", 5432},
		{"@web", "@web", 0},
		{"enode://ab@10.0.0.1:30303:22", "enode://ab@10.0.0.1:30303", 22},
		{"enr:-abc:22", "enr:-abc", 22},
		{text: "nas:192.168.1.1:80"},
		{"udp:53", "udp", 53},
		{text: "udp:nas:53"},
		{text: "nas::80"},
		{text: "[::1]:80"},
		{text: "http://nas:80"},
		{text: "@"},
		{text: "db1"},
		{text: ":80"},
		{text: "db1:0"},
		{text: "db1:65536"},
		{text: "db1:unix:/run/db"},
	} {
		if peer, port, err := ParseRemote(test.text); peer != test.peer || port != test.port || (err == nil) != (peer != "") {
			t.Errorf("ParseRemote(%q) = %q, %d, %v, want %q, %d", test.text, peer, port, err, test.peer, test.port)
		}
	}
}
