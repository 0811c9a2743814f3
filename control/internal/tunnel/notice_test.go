package tunnel

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStream_Notices(t *testing.T) {
	command, node := pipe()
	defer command.Close()
	var got []Notice
	command.Notify = func(n Notice) { got = append(got, n) }
	want := []Notice{{true, "before the stream"}, {false, ""}, {true, strings.Repeat("x", maxReason-1)}}
	q := new(NoticeQueue)
	defer q.Close()
	q.Add(want[0])
	node.SendNotices(q)
	go func() {
		q.Add(want[1])
		_, _ = node.Write([]byte("data"))
		_ = node.CloseWrite()
		q.Add(Notice{true, want[2].Text + "too long"})
		confirm(node)
	}()
	if data, err := io.ReadAll(command); string(data) != "data" || err != nil || !slices.Equal(got, want[:2]) {
		t.Errorf("ReadAll = %q, %v after the notices %v, want data after %v", data, err, got, want[:2])
	}
	if err := command.Wait(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("Wait = %v after %d notices, want nil after %d", err, len(got), len(want))
	}
}

// The node must not wait for a terminal that is blocked.
func TestLog_NoticesDoNotBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		unblocked := make(chan struct{})
		log := &Log{Print: func(l Line) {
			<-unblocked
			lines = append(lines, l.Text)
		}}
		log.Notice(Notice{Text: "first"})
		synctest.Wait()
		for i := range 2 * maxNotices {
			log.Notice(Notice{Text: strconv.Itoa(i + 1)})
		}
		close(unblocked)
		log.Close()
		if last := lines[len(lines)-1]; len(lines) != 1+maxNotices || last != strconv.Itoa(2*maxNotices) {
			t.Errorf("%d lines, the last is %q; want %d, and the latest notice", len(lines), last, 1+maxNotices)
		}
	})
}
