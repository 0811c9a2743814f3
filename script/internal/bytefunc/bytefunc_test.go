package bytefunc

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"testing"
	"unicode/utf8"
)

func TestDecodeUTF8(t *testing.T) { // examples of the Unicode Standard, table 3-8 and following
	for _, test := range []struct{ in, want string }{
		{"\xC0\xAF\xE0\x80\xBF\xF0\x81\x82\x41", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA"},
		{"\xED\xA0\x80\xED\xBF\xBF\xED\xAF\x41", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA"},
		{"\xF4\x91\x92\x93\xFF\x41\x80\xBF\x42", "\uFFFD\uFFFD\uFFFD\uFFFD\uFFFDA\uFFFD\uFFFDB"},
		{"\xE1\x80\xE2\xF0\x91\x92\xF1\xBF\x41", "\uFFFD\uFFFD\uFFFD\uFFFDA"},
		{"\uFEFFx", "\uFEFFx"},
		{"", ""},
	} {
		if got := decodeUTF8([]byte(test.in)); string(got) != test.want {
			t.Errorf("decodeUTF8(%x) = %q, want %q", test.in, got, test.want)
		}
	}
}

// The result is valid text, and encodes to data if nothing was replaced.
func FuzzDecodeUTF8(f *testing.F) {
	f.Add([]byte("a\xE2\x82\xAC\xE2\x82"))
	f.Add([]byte("\xF0\x90\x80\xEF\xBB\xBF"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, valid := decodeUTF8(data), utf8.Valid(data)
		if !utf8.Valid(text) || valid != bytes.Equal(text, data) {
			t.Errorf("decodeUTF8(%x) = %q", data, text)
		}
		if n := bytes.Count(text, []byte(replacement)); !valid && (n == 0 || n > len(data)) {
			t.Errorf("decodeUTF8(%x) = %q, with %d replacements", data, text, n)
		}
	})
}

// Each encoder accepts any text, and restores the bytes from their own.
func FuzzEncoders(f *testing.F) {
	f.Add([]byte("YQ=\n%4%41\xED\xA0\x80\xF0\x9F\x98\x80\x00\xD8\xED%"))
	f.Add([]byte("abcde\xED"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, encoder := range encoders {
			encoder(bytes.Clone(data))
		}
		data = data[:len(data)&^1]
		for name, text := range map[string][]byte{
			"utf16le": decodeUTF16(data), "latin1": decoders["latin1"](data), "hex": hex.AppendEncode(nil, data), "percent": escape(data, "%"),
			"base64": base64.StdEncoding.AppendEncode(nil, data), "base64url": base64.RawURLEncoding.AppendEncode(nil, data),
		} {
			if got := encoders[name](bytes.Clone(text)); !bytes.Equal(got, data) {
				t.Errorf("%q in %s = %x, want %x", text, name, got, data)
			}
		}
	})
}
