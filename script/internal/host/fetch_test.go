package host

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"
)

func gzipped(t testing.TB, data []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write(data); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestDecode_Limits(t *testing.T) {
	const most = 1000
	for _, test := range []struct {
		name, encoding string
		body           []byte
		want           string
	}{
		{"plain", "", make([]byte, most+1), "more than 1000 bytes"},
		{"expands", "gzip", gzipped(t, make([]byte, 100*most)), "more than 1000 bytes"},
		{"many codings", strings.Repeat("gzip,", maxCodings+1), []byte("x"), "6 codings"},
	} {
		if _, err := decode(bytes.NewReader(test.body), test.encoding, most); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: decode = %v, want an error with %q", test.name, err, test.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(gzipped(f, gzipped(f, []byte("hello"))), "gzip, X-GZIP")
	f.Add([]byte("\xcb\x48\xcd\xc9\xc9\x07\x00"), "deflate")
	f.Fuzz(func(t *testing.T, body []byte, encoding string) {
		const most = 256
		if data, _ := decode(bytes.NewReader(body), encoding, most); len(data) > most {
			t.Errorf("decode returned %d bytes, want at most %d", len(data), most)
		}
	})
}
