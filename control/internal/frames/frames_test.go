package frames

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// FuzzReader checks that no input makes a Reader allocate more than it may, and that a frame that was read
// is the one that a Writer would send.
func FuzzParseHeader(f *testing.F) {
	for _, seed := range []string{`{"a":"b"}`, `{}`, `null`, `{"a":1}`, `["secret"]`, `{"a":secret}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		h, err := ParseHeader(body)
		if err != nil {
			if h != nil || err.Error() != "invalid frame: a header that is not a JSON object of strings" {
				t.Fatalf("ParseHeader(%q) = %q, %v", body, h, err)
			}
			return
		}
		text, _ := json.Marshal(h)
		if again, err := ParseHeader(text); err != nil || !maps.Equal(h, again) {
			t.Fatalf("ParseHeader(%q) = %q, which is read again as %q, %v", body, h, again, err)
		}
	})
}

func FuzzPublicationBody(f *testing.F) {
	whole := append((&PublicationBody{Seq: 7, Topic: "t", From: "id/1"}).AppendHead(nil), "data"...)
	for i := range len(whole) + 1 {
		f.Add(whole[:i])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		p := PublicationBody{Topic: "t", From: "earlier", Publisher: "earlier"}
		if p.Parse(body) != nil {
			return
		}
		if again := append(p.AppendHead(nil), p.Data...); !bytes.Equal(again, body) {
			t.Fatalf("read %+v from %x, which is sent as %x", p, body, again)
		}
	})
}

func FuzzCutTopic(f *testing.F) {
	for _, seed := range []string{"", "\x00\x00\x00\x00", "\x00\x00\x00\x01tdata", "\x00\x00\x00\x02t", "\xff\xff\xff\xfft"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		topic, message, err := CutTopic(body)
		if err != nil {
			return
		}
		again := append(binary.BigEndian.AppendUint32(nil, uint32(len(topic))), topic...)
		if again = append(again, message...); !bytes.Equal(again, body) {
			t.Fatalf("the publication %x is sent as %x", body, again)
		}
	})
}

// The ports of programs reuse the memory of a message as soon as Add has returned.
func TestWriter_CopiesData(t *testing.T) {
	node, program := net.Pipe()
	defer node.Close()
	w, sizes := NewWriter(node), []int{0, 100, len(chunk{}) - 2*headSize - 100, 1, 3*len(chunk{}) + 1}
	for i, size := range sizes {
		data := bytes.Repeat([]byte{byte(i + 1)}, size)
		w.Add(Message, uint32(i), nil, data)
		clear(data)
	}
	w.Close()
	done := make(chan error)
	go func() { done <- w.Run() }()
	r := NewReader(program)
	for i, size := range sizes {
		if f, err := r.Next(); err != nil || f.ID != uint32(i) || !bytes.Equal(f.Body, bytes.Repeat([]byte{byte(i + 1)}, size)) {
			t.Fatalf("frame %d has the id %d and %d bytes, want %d unchanged ones (%v)", i, f.ID, len(f.Body), size, err)
		}
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestReader_HasNext(t *testing.T) {
	two := Append(Append(nil, Event, 1, []byte("first")), Event, 1, []byte("second"))
	for size := headSize + len("first"); size <= len(two); size++ {
		r := NewReader(bytes.NewReader(two[:size]))
		if _, err := r.Next(); err != nil || r.HasNext() != (size == len(two)) {
			t.Errorf("with %d of %d bytes, HasNext = %v after the first frame (%v)", size, len(two), r.HasNext(), err)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x07\x02\x00\x00\x00\x09ok"))
	f.Add([]byte("\x00\x00\x00\x11\x02\x00\x00\x00\x09aaaabbbbcccc"))
	f.Add([]byte("\x00\x00\x00\x15\x04\x00\x00\x00\x09aaaabbbbcccc\x01x\x00y"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, in []byte) {
		r, rest := NewReader(bytes.NewReader(in)), in
		for {
			frame, err := r.Next()
			if err != nil {
				return
			}
			var w Writer
			w.Add(frame.Type, frame.ID, nil, frame.Body)
			want := bytes.Join(w.queued, nil)
			if !bytes.HasPrefix(rest, want) {
				t.Fatalf("read %+v from %x, which is sent as %x", frame, rest, want)
			}
			rest = rest[len(want):]
			checkBodies(t, frame.Body)
		}
	})
}

func checkBodies(t *testing.T, body []byte) {
	t.Helper()
	if r, err := ParseRequest(body); err == nil {
		again, _ := binary.Append(nil, binary.BigEndian, []uint32{r.Connect, r.Index, millis(r.Timeout)})
		if again = append(again, r.Data...); !bytes.Equal(again, body) {
			t.Errorf("the request %x is sent as %x", body, again)
		}
	}
	_, _, _ = ParseSend(body)
	_, _ = ParseAck(body)
}

func TestMessageBody_AppendHead(t *testing.T) {
	long := strings.Repeat("x", 300)
	m := MessageBody{Serve: 1, Index: 2, Timeout: 2500 * time.Microsecond, From: "a/1", Caller: long}
	want := "\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00\x03\x03a/1\xff" + long[:255]
	if got := string(m.AppendHead(nil)); got != want {
		t.Errorf("AppendHead = %q, want %q", got, want)
	}
	for id, inserted := range map[string]string{long: "\x00\x01\x2c" + long, strings.Repeat("x", maxSPIFFEID+1): ""} {
		m.SPIFFEID = id
		if got := string(m.AppendHead(nil)); got != want[:12]+inserted+want[12:] {
			t.Errorf("AppendHead with a SPIFFE ID of %d bytes = %.400q", len(id), got)
		}
	}
}

func TestReader_Errors(t *testing.T) {
	for name, c := range map[string]struct {
		in   string
		want string
	}{
		"end":              {"", "EOF"},
		"end in the head":  {"\x00\x00", "unexpected EOF"},
		"end in the body":  {"\x00\x00\x00\x07\x02\x00\x00\x00\x09o", "unexpected EOF"},
		"end of the large": {"\x00\x02\x00\x00\x02\x00\x00\x00\x09o", "unexpected EOF"},
		"too short":        {"\x00\x00\x00\x04\x02\x00\x00\x00\x09", "invalid frame: a length of 4 bytes; it must be 5 to 16842752"},
		"too long":         {"\x01\x01\x00\x01\x02\x00\x00\x00\x09", "invalid frame: a length of 16842753 bytes; it must be 5 to 16842752"},
	} {
		if _, err := NewReader(strings.NewReader(c.in)).Next(); err == nil || err.Error() != c.want {
			t.Errorf("%s: Next = %v, want %s", name, err, c.want)
		}
	}
}

func TestWriter(t *testing.T) {
	a, b := net.Pipe()
	w, done := NewWriter(a), make(chan error, 1)
	go func() { done <- w.Run() }()
	large := bytes.Repeat([]byte("x"), 1<<20)
	w.Add(Request, 1, []byte("he"), []byte("ad"))
	w.Add(Result, 2, nil, large)
	w.Add(Result, 3, nil, nil)
	w.Close()
	w.Add(Result, 4, nil, nil)
	r := NewReader(b)
	for i, want := range []string{"head", string(large), ""} {
		f, err := r.Next()
		if err != nil || f.ID != uint32(i+1) || string(f.Keep()) != want {
			t.Fatalf("frame %d: id %d with %d bytes, %v", i+1, f.ID, len(f.Body), err)
		}
	}
	if err := <-done; err != nil {
		t.Errorf("Run = %v", err)
	}
	a.Close()
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("after Close: %v", err)
	}
}

func TestWriter_WaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		w := NewWriter(a)
		w.Add(Result, 1, nil, make([]byte, Limit))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := w.WaitForRoom(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("WaitForRoom = %v, want a timeout", err)
		}
		go func() { _ = w.Run() }() // returns after Close
		go func() { _, _ = io.Copy(io.Discard, b) }()
		if err := w.WaitForRoom(t.Context()); err != nil {
			t.Errorf("WaitForRoom = %v after the data was read", err)
		}
		w.Close()
		b.Close()
	})
}

func TestReader_Reuse(t *testing.T) {
	var in []byte
	for _, c := range "abc" {
		in = Append(in, Result, 1, bytes.Repeat([]byte{byte(c)}, 2*readBuffer))
	}
	r := NewReader(bytes.NewReader(in))
	r.Reuse = true
	a, errA := r.Next()
	kept := a.Keep()
	b, errB := r.Next()
	c, errC := r.Next()
	if err := errors.Join(errA, errB, errC); err != nil {
		t.Fatal(err)
	}
	if got := string([]byte{kept[0], b.Body[0], c.Body[0]}); got != "acc" {
		t.Errorf("the bodies begin with %q, want acc: the first was kept, and the others share their memory", got)
	}
}
