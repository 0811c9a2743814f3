package topic

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/node"
)

var update = flag.Bool("update", false, "write testdata/records.txt")

func testKey(t testing.TB, n byte) *crypto.PrivateKey {
	key, err := crypto.ParseKey(bytes.Repeat([]byte{n}, 32))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func streamOf(key *crypto.PrivateKey, name string) streamKey {
	return streamKey{origin: node.Ref{ID: node.V4ID(key.Public()), Generation: 1701161221917}, name: name}
}

// batchOf returns a batch on stream 1, which is signed unless key is nil.
func batchOf(key *crypto.PrivateKey, name string, at time.Time, first uint64, messages ...string) *batch {
	b := &batch{first: first, rec: make([]byte, dataHead)}
	for _, m := range messages {
		b.put([]byte(m))
	}
	if b.encode(1, key != nil, at); key != nil {
		k := streamOf(key, name)
		b.sign(&k, key)
	}
	return b
}

func oneOfEach(t testing.TB) []record {
	at, key := time.UnixMilli(1701161222000), testKey(t, 1)
	return []record{
		{kind: kindWant, name: "orders.*"},
		{kind: kindUnwant, name: "orders.*"},
		{kind: kindSynced, round: 1},
		{kind: kindFollow, stream: 1, clock: 1500, credit: 131072},
		{kind: kindAck, stream: 1, next: 43, credit: 65536},
		{kind: kindStop, stream: 1, reason: uint64(stopForget)},
		{kind: kindAsk, round: 1},
		{kind: kindOpen, stream: 1, clock: 2000, name: "orders.new"},
		{kind: kindOffer, stream: 1, clock: 2000, name: "chat", origin: streamOf(key, "chat").origin},
		{kind: kindDeny, stream: 1, name: "orders.new"},
		{kind: kindHave, stream: 1, first: 41, next: 43},
		{kind: kindProbe, stream: 1, next: 43},
		{kind: kindStart, stream: 1, first: 7, next: 41, reason: uint64(Slow)},
		{kind: kindEnd, stream: 1},
		{kind: kindData, stream: 1, data: batchOf(nil, "", at, 41, "hello", "").rec},
		{kind: kindData, stream: 1, data: batchOf(key, "chat", at, 41, "hello", "").rec},
	}
}

func encoded(records ...record) (frame []byte) {
	for _, r := range records {
		if r.kind == kindData {
			frame = append(frame, r.data...)
		} else {
			frame = r.append(frame)
		}
	}
	return frame
}

func TestRecords_Golden(t *testing.T) {
	text := "# One record of each kind. The last one is signed with the key 0101…01, for the stream of the offer.\n"
	for _, r := range oneOfEach(t) {
		b := encoded(r)
		text += fmt.Sprintf("%x\n", b)
		if got, rest, err := parseRecord(b); err != nil || len(rest) > 0 || !reflect.DeepEqual(got, r) {
			t.Errorf("parseRecord(%x) = %+v, %x, %v, want %+v", b, got, rest, err, r)
		}
		for n := 1; n < len(b); n++ {
			if _, _, err := parseRecord(b[:n]); !errors.Is(err, errViolation) {
				t.Errorf("parseRecord(%x) = %v, want a violation", b[:n], err)
			}
		}
	}
	if *update {
		if err := os.WriteFile("testdata/records.txt", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile("testdata/records.txt"); err != nil || string(want) != text {
		t.Errorf("the records are\n%swant\n%s%v", text, want, err)
	}
}

func TestVerify_CoversEverythingButTheNumber(t *testing.T) {
	key := testKey(t, 1)
	k := streamOf(key, "chat")
	b := batchOf(key, "chat", time.Now(), 41, "hello")
	if b.renumber(99); b.verify(&k) != nil {
		t.Fatal("the signature of a forwarded batch is invalid")
	}
	for i := signedFrom; i < len(b.rec); i++ {
		if b.rec[i] ^= 1; b.verify(&k) == nil {
			t.Errorf("the signature is valid after a change of byte %d", i)
		}
		b.rec[i] ^= 1
	}
	for _, other := range []streamKey{
		{k.origin, 1, "chat"}, {k.origin, 0, "chats"}, {node.Ref{ID: k.origin.ID, Generation: 1}, 0, "chat"}, streamOf(testKey(t, 2), "chat"),
	} {
		if b.verify(&other) == nil {
			t.Errorf("the signature is valid for the stream %v", other)
		}
	}
}

func FuzzParseRecord(f *testing.F) {
	for _, r := range oneOfEach(f) {
		f.Add(encoded(r))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		r, rest, err := parseRecord(b)
		if err != nil {
			return
		}
		if again, _, err := parseRecord(encoded(r)); err != nil || !reflect.DeepEqual(again, r) || len(rest) >= len(b) {
			t.Errorf("%+v is parsed again as %+v, %v; %d of %d bytes are left", r, again, err, len(rest), len(b))
		}
	})
}

func FuzzParseBatch(f *testing.F) {
	f.Add(batchOf(nil, "", time.Now(), 1, "a", "", strings.Repeat("b", 200)).rec, false)
	f.Add(batchOf(testKey(f, 1), "t", time.Now(), 1, "a").rec, true)
	f.Fuzz(func(t *testing.T, rec []byte, signed bool) {
		b, err := parseBatch(rec, signed)
		if err != nil {
			return
		}
		var got Volume
		for body := b.body; len(body) > 0; {
			var data []byte
			data, body = cutMessage(body)
			got.add(1, len(data))
		}
		if want := (Volume{b.count, uint64(b.data)}); got != want || b.end() <= b.first || b.end() > maxNumber {
			t.Errorf("the batch at %d has %v, want %v", b.first, got, want)
		}
	})
}
