package backend_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/frames/framestest"
)

func (r *rig) publish(topic string, data []byte) {
	r.t.Helper()
	if err := r.b.Topics().Publish(r.t.Context(), topic, data); err != nil {
		r.t.Fatal(err)
	}
}

// subscribe returns the bodies of the frames of a subscription.
func (r *rig) subscribe(pattern string) (id uint32, bodies chan []byte) {
	r.t.Helper()
	bodies = make(chan []byte, 1000)
	id, err := r.program.Watch(r.t.Context(), `{"do":"subscribe","topic":"`+pattern+`"}`, nil, func(b []byte) { bodies <- b })
	if err != nil {
		r.t.Fatal(err)
	}
	return id, bodies
}

func TestSubscribe_Frames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		id, bodies := r.subscribe("t*")
		long := strings.Repeat("t", 255)
		r.publish(long, []byte{0xff})
		from, name := r.b.ID().String(), r.b.ID().ID.String() // the rig has no certificates
		want := "\x00\x00\x00\x00\x00\x00\x00\x01\xff" + long + string(byte(len(from))) + from + string(byte(len(name))) + name + "\xff"
		if got := string(<-bodies); got != want {
			t.Errorf("received %q, want %q", got, want)
		}
		r.program.Cancel(id)
		synctest.Wait()
		if got := r.run("GET /v1/topics")[0]; strings.Contains(got, `"subscriptions":1`) {
			t.Errorf("after cancel, the topics are %s", got)
		}
	})
}

// A program that does not acknowledge receives 1 MiB, and later a gap that covers exactly what it has missed.
func TestSubscribe_ReadsAheadOneMiB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		id, bodies := r.subscribe("t")
		time.Sleep(time.Second)
		const messages, size = 300, 64 << 10
		for range messages {
			r.publish("t", make([]byte, size))
		}
		time.Sleep(5 * time.Second)
		if len(bodies) != 1<<20/size {
			t.Fatalf("%d messages of 64 KiB have arrived without an ack, want 16", len(bodies))
		}
		var next, lost uint64 = 1, 0
		for next <= messages {
			body := <-bodies
			r.program.Ack(id, len(body))
			var event admin.Publication
			if json.Unmarshal(body, &event) == nil {
				if event.Topic != "t" || event.From != r.b.ID().String() || event.Gap.Reason != "slow" || event.Gap.Count == 0 {
					t.Fatalf("the event is %s", body)
				}
				next, lost = next+event.Gap.Count, lost+event.Gap.Count
			} else if seq := binary.BigEndian.Uint64(body); seq != next {
				t.Fatalf("received message %d, want %d", seq, next)
			} else {
				next++
			}
		}
		if lost == 0 {
			t.Error("there was no gap")
		}
		answer, err := r.http.Get("http://kith/v1/status")
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		var s admin.Status
		if err := json.NewDecoder(answer.Body).Decode(&s); err != nil || len(s.Health) != 1 || !strings.HasSuffix(s.Health[0].Title, " loses messages of t: it reads too slowly") {
			t.Errorf("the problems in the status are %+v, %v", s.Health, err)
		}
	})
}

func TestSubscribe_HTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		answer, err := r.http.Get("http://kith/v1/subscribe?topic=t")
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatal(answer, err)
		}
		defer answer.Body.Close()
		d := json.NewDecoder(answer.Body)
		for data, want := range map[string]string{"é": `"text":"é"}`, "": `"text":""}`, "\xff": `"base64":"/w=="}`} {
			r.publish("t", []byte(data))
			var doc json.RawMessage
			if err := d.Decode(&doc); err != nil || !strings.HasSuffix(string(doc), want) {
				t.Errorf("the document for %q is %s, %v, want one that ends with %s", data, doc, err, want)
			}
		}
	})
}

func TestPublish_BothTransports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		sub, err := r.b.Topics().Subscribe("t")
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		r.run("POST /v1/publish?topic=t a\r\nb")
		r.run("POST /v1/publish?topic=t&lines=1 c\r\n\nd\re\r")
		id, err := r.program.Do(t.Context(), `{"do":"publish","topic":"t"}`, nil)
		if err != nil {
			t.Fatal(err)
		}
		tooLarge := r.program.Send(t.Context(), id, make([]byte, 1<<20+1))
		if e, ok := errors.AsType[*framestest.Error](tooLarge); !ok || e.Code != "EMSGSIZE" || !e.NotRun {
			t.Errorf("Send of more than 1 MiB = %v, want EMSGSIZE", tooLarge)
		}
		if err := r.program.Send(t.Context(), id, []byte("f")); err != nil {
			t.Fatal(err)
		}
		want := []string{"a\r\nb", "c", "", "d\re\r", "f"}
		for m, err := range sub.Messages(t.Context()) {
			if err != nil || string(m.Data) != want[0] {
				t.Fatalf("received %q, %v, want %q", m.Data, err, want[0])
			}
			if want = want[1:]; len(want) == 0 {
				break
			}
		}

		r.network.Crash("b")
		r.run("POST /v1/publish?topic=t x")
		if got := r.run("POST /v1/flush?topic=t&timeout=1s")[0]; !strings.Contains(got, `"code":8`) || !strings.Contains(got, r.b.ID().ID.String()) {
			t.Errorf("flush after b has failed = %s, want exit code 8 and its name", got)
		}
		if got := r.run("POST /v1/flush?topic=other&timeout=1s")[0]; got != "200 {}" {
			t.Errorf("flush of another topic = %s", got)
		}
	})
}

// The hub of a node that stops is closed before its local socket.
func TestPublish_WhileTheNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.attach(backend.New(r.b, nil, backend.Info{Admin: "pipe"}))
		if err := r.b.Topics().Close(); err != nil {
			t.Fatal(err)
		}
		for _, request := range []string{"POST /v1/publish?topic=t", "POST /v1/flush", "GET /v1/subscribe?topic=t"} {
			if got := r.run(request)[0]; !strings.Contains(got, `"code":4`) {
				t.Errorf("%s = %s, want the exit code 4", request, got)
			}
		}
	})
}
