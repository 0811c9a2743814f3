package files

import (
	"bytes"
	"io"
	"os"
	"testing"
	"time"
)

// Senders of this version stay in use, so every later receiver must understand what they send.
func TestWire_RecordedUpload(t *testing.T) {
	sent, err := os.ReadFile("testdata/upload.txt")
	must(t, err)
	to := t.TempDir()
	create(t, to, tree{"d/same": "same", "d/.resumed.part": "first "})
	must(t, (&Server{Dir: to, Write: true}).serve(t.Context(), playback{bytes.NewReader(sent), io.Discard}))
	check(t, to, tree{"d/same": "same", "d/resumed": "first half\n", "d/link": "->same", "d/sparse": "\x00\x00\x00"})
	if got := stat(t, to, "d/resumed").ModTime(); !got.Equal(time.Unix(1700000000, 500)) {
		t.Errorf("the file was modified at %v", got)
	}
}
