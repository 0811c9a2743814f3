package p2p

import (
	"log/slog"
	"strings"
	"testing"
)

func TestMisuse_DroppedErrorsAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	misused.Clear()
	w, _ := MsgPipe()
	defer w.Close()
	for range 3 {
		msg := Msg{Payload: []byte{1}}
		msg.Decode(new(int8))
		msg.Decode(new(int16))
		msg.Decode(new([]string)) // the fault of the peer
		SendItems(w, 0, int8(1))
		SendItems(w, 0, int16(1))
	}
	if got := log.String(); strings.Count(got, "op=decode") != 2 || strings.Count(got, "op=send") != 2 {
		t.Errorf("want two warnings for each operation:\n%s", got)
	}
}
