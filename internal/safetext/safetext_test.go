package safetext

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestLine(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"plain", "node-1 läuft", "node-1 läuft"},
		{"terminal escape", "a\x1b[2Jb", "a?[2Jb"},
		{"second line", "a\r\nlevel=ERROR", "a??level=ERROR"},
		{"right-to-left override", "a\u202eb", "a?b"},
		{"invalid UTF-8", "a\xffb", "a?b"},
		{"too long", "12345678901234567", "1234567890123456…"},
		{"empty", "", ""},
	} {
		if got := Line(c.text, 16); got != c.want {
			t.Errorf("%s: Line(%q) = %q, want %q", c.name, c.text, got, c.want)
		}
	}
}

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{
		"pki/läuft-1.crt": "pki/läuft-1.crt", "": "''", "my pki": "'my pki'", "it's": `'it'\''s'`, "a;b": "'a;b'", "a\nb": "'a\nb'", "$HOME": "'$HOME'",
	} {
		if got := Quote(text); got != want {
			t.Errorf("Quote(%q) = %s, want %s", text, got, want)
		}
	}
}

func TestClip_KeepsWholeCharacters(t *testing.T) {
	for size, want := range []string{"", "a", "a", "aö", "aöb", "aöb"} {
		if got := Clip("aöb", size); got != want {
			t.Errorf("Clip(aöb, %d) = %q, want %q", size, got, want)
		}
	}
}

// The error of a program's handler is shortened twice: by the client of the local socket, and by the port.
func TestShorten_MarksTheCutOnce(t *testing.T) {
	for size, want := range []string{"…", "a…", "a…", "a…", "a…", "a😀…", "a😀b"} {
		got := Shorten("a😀b", size)
		if again := Shorten(got, size); got != want || again != want {
			t.Errorf("Shorten(a😀b, %d) = %q, and then %q; want %q", size, got, again, want)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add("a\x1b[2J\u202e\xff", 4)
	f.Fuzz(func(t *testing.T, text string, limit int) {
		limit = limit&0xff + 1
		got := Line(text, limit)
		if n := utf8.RuneCountInString(got); n > limit+1 || !utf8.ValidString(got) {
			t.Errorf("Line(%q, %d) has %d characters", text, limit, n)
		}
		if i := strings.IndexFunc(got, func(r rune) bool { return !unicode.IsPrint(r) }); i >= 0 {
			t.Errorf("Line(%q, %d) = %q, which is not printable at byte %d", text, limit, got, i)
		}
	})
}

func TestPlainPrefix(t *testing.T) {
	for c := range 256 {
		text, want := string([]byte{'a', byte(c), 'b'}), 1
		if c < utf8.RuneSelf && unicode.IsPrint(rune(c)) {
			want = 3
		}
		if got := PlainPrefix(text); got != want {
			t.Errorf("PlainPrefix(%q) = %d, want %d", text, got, want)
		}
	}
}
