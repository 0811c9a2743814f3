package rlp

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
)

// A Share is a percent that an exported field can embed.
type Share percent

func (s *Share) EncodeRLP(w io.Writer) error { return (*percent)(s).EncodeRLP(w) }
func (s *Share) DecodeRLP(r *stream) error   { return (*percent)(s).DecodeRLP(r) }

// A Level has only EncodeRLP, with a value receiver.
type Level struct{ N uint64 }

func (l Level) EncodeRLP(w io.Writer) error {
	_, err := w.Write(AppendUint(nil, l.N))
	return err
}

type Sealed struct{ Open, secret uint64 }

func (s Sealed) EncodeRLP(w io.Writer) error { return Level{s.secret}.EncodeRLP(w) }

type (
	NotedShare struct {
		Share
		Note uint64
	}
	notedPointer struct {
		*Share
		Note uint64
	}
	notedLevel[T any] struct {
		Level
		Note T
	}
	Linked struct {
		*Linked `rlp:"nil"`
		*Share
	}

	ownByValue               NotedShare
	ownByPointer             NotedShare
	ownDecoder               NotedShare
	ownGeneric[T any]        notedLevel[T]
	ownGenericPointer[T any] notedLevel[T]
)

func (o ownByValue) EncodeRLP(w io.Writer) error            { return Level{o.Note}.EncodeRLP(w) }
func (o *ownByPointer) EncodeRLP(w io.Writer) error         { return o.Share.EncodeRLP(w) }
func (o *ownDecoder) DecodeRLP(s *stream) error             { return o.Share.DecodeRLP(s) }
func (o ownGeneric[T]) EncodeRLP(w io.Writer) error         { return o.Level.EncodeRLP(w) }
func (o *ownGenericPointer[T]) EncodeRLP(w io.Writer) error { return o.Level.EncodeRLP(w) }

func TestDeclares(t *testing.T) {
	for want, values := range map[bool][]any{
		true:  {Share{}, Level{}, ownByValue{}, ownByPointer{}, ownGeneric[uint]{}, ownGenericPointer[*uint]{}},
		false: {0, NotedShare{}, notedPointer{}, notedLevel[uint]{}, Linked{}, struct{ Level }{}, struct{ *Level }{}, struct{ gethEncoder }{}},
	} {
		for _, v := range values {
			if got := declares(reflect.TypeOf(v), encodeRLPIn); got != want {
				t.Errorf("declares(%T, EncodeRLP) = %v, want %v", v, got, want)
			}
		}
	}
}

func wantEncoding(t *testing.T, v any, want string) {
	t.Helper()
	if b, err := Marshal(v); err != nil || fmt.Sprintf("%x", b) != want {
		t.Errorf("Marshal(%T) = %x, %v; want %s", v, b, err, want)
	}
}

func TestExtension_KeepsAllFields(t *testing.T) {
	share := Share{7, 93}
	for encoded, want := range map[string]any{
		"c4c2075d01":         &NotedShare{share, 1},
		"c4c2075d02":         &notedPointer{&share, 2},
		"c5c4c2075d03":       &struct{ NotedShare }{NotedShare{share, 3}},
		"c5c104c2075d":       &notedLevel[Share]{Level{4}, share},
		"c4c104c105":         &notedLevel[Raw]{Level{4}, Raw{0xc1, 5}},
		"c8c4c0c2075dc2075d": &Linked{&Linked{nil, &share}, &share},
	} {
		wantEncoding(t, want, encoded)
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
		if err := Unmarshal(unhex(t, encoded), got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Unmarshal(%s) = %+v, %v; want %+v", encoded, got, err, want)
		}
	}
	wantEncoding(t, notedLevel[[]any]{Level{4}, []any{nil, Level{5}, &Level{6}}}, "c8c104c5c0c105c106")
	wantEncoding(t, []any{share, NotedShare{share, 1}, share}, "c707c4c2075d0107")
}

func TestExtension_OtherStructsKeepEncodeRLP(t *testing.T) {
	type (
		nothingElse struct {
			Level
			Ignored uint `rlp:"-"`
		}
		unexportedField struct {
			Appended
			note uint
		}
	)
	share := Share{7, 93}
	for _, v := range []any{
		ownByValue{Note: 7},
		ownByPointer{share, 1},
		ownGeneric[uint]{Level{7}, 1},
		nothingElse{Level{7}, 1},
		unexportedField{7, 1},
	} {
		wantEncoding(t, v, "07")
	}
}

// The methods of a Stamp carry a field that its tag excludes, and those of a DeepStamp one of an inner struct.
type (
	Stamp struct {
		N    uint64
		Part Share `rlp:"-"`
	}
	bareStamp Stamp
	DeepStamp struct{ Inner [1]bareStamp }
)

func (s *Stamp) EncodeRLP(w io.Writer) error     { return s.Part.EncodeRLP(w) }
func (s *Stamp) DecodeRLP(r *stream) error       { return s.Part.DecodeRLP(r) }
func (s *DeepStamp) EncodeRLP(w io.Writer) error { return s.Inner[0].Part.EncodeRLP(w) }
func (s *DeepStamp) DecodeRLP(r *stream) error   { return s.Inner[0].Part.DecodeRLP(r) }

// An Event has a derived field and no DecodeRLP, like go-ethereum's Log.
type Event Stamp

func (e *Event) EncodeRLP(w io.Writer) error { return Level{e.N}.EncodeRLP(w) }

type Appended uint64

func (a Appended) AppendRLP(dst []byte) ([]byte, error) { return AppendUint(dst, uint64(a)), nil }

type notedStamp struct {
	Stamp
	Note uint
}

func TestExtension_LostFieldsAreAnError(t *testing.T) {
	type (
		notedAppender struct {
			Appended
			Note uint
		}
		notedSealed struct {
			Sealed
			Note uint
		}
		unexportedType struct {
			percent
			Note uint
		}
	)
	stamp := Stamp{1, Share{7, 93}}
	for _, v := range []any{
		notedStamp{stamp, 1},
		[]notedStamp{{stamp, 1}},
		notedAppender{4, 1},
		notedSealed{Sealed{1, 7}, 1},
		unexportedType{percent(stamp.Part), 1},
		ownDecoder{stamp.Part, 1},
		notedLevel[Stamp]{Level{4}, stamp},
		notedLevel[DeepStamp]{},
		notedLevel[Sealed]{},
		notedLevel[int]{},
		notedLevel[error]{},
		notedLevel[notedAppender]{},
		notedLevel[any]{Level{4}, &stamp},
	} {
		b, err := Marshal(v)
		if _, ok := errors.AsType[*EncodeError](err); !ok || !strings.Contains(err.Error(), "would lose the fields beside the embedded") {
			t.Errorf("Marshal(%T) = %x, %v; want an error", v, b, err)
		}
	}
	wantEncoding(t, notedLevel[any]{Level{4}, uint(5)}, "c3c10405")
	wantEncoding(t, notedLevel[Event]{Level{4}, Event(stamp)}, "c4c104c101")
	wantEncoding(t, struct{ Stamp }{stamp}, "07")
}

// Version 0.8.0 wrote these bytes.
func TestExtension_DecodesWhatLostItsFields(t *testing.T) {
	share := Share{7, 93}
	for _, tt := range []struct {
		input string
		want  any
	}{
		{"07", &notedStamp{Part: share}},
		{"07", &ownDecoder{Share: share}},
		{"c7c104c4c2075d01", &notedLevel[ownDecoder]{Level{4}, ownDecoder{share, 1}}},
	} {
		got := reflect.New(reflect.TypeOf(tt.want).Elem()).Interface()
		if err := Unmarshal(unhex(t, tt.input), got); err != nil || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("Unmarshal(%s) = %+v, %v; want %+v", tt.input, got, err, tt.want)
		}
	}
}

func TestExtension_Decoding(t *testing.T) {
	for _, tt := range []struct {
		name, input string
		note        uint64
		err         error
	}{
		{"the embedded value alone", "07", 0, nil},
		{"as with a named field", "c20701", 1, nil},
		{"alone, invalid", "65", 0, errPercent},
		{"invalid", "c4c2658001", 0, errPercent},
		{"EncodeRLP panics", "c4c27f8001", 0, errPercent},
	} {
		var got notedPointer
		err := Unmarshal(unhex(t, tt.input), &got)
		if !errors.Is(err, tt.err) {
			t.Errorf("%s: Unmarshal = %v, want %v", tt.name, err, tt.err)
		}
		if want := (notedPointer{&Share{7, 93}, tt.note}); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: Unmarshal yields %v and %d", tt.name, got.Share, got.Note)
		}
	}
}

func FuzzExtension(f *testing.F) {
	f.Add([]byte("\xc8\xc4\xc0\xc2\x07\x5d\xc2\x07\x5d"))
	f.Add([]byte("\xc2\x07\x08"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, again Linked
		if Unmarshal(b, &first) != nil {
			return
		}
		for l := &first; l != nil; l = l.Linked {
			if l.Value > 100 {
				t.Errorf("Unmarshal(%x) yields %v, which DecodeRLP rejects", b, l.Share)
			}
		}
		encoded, err := Marshal(&first)
		if errors.Is(err, ErrTooDeep) { // the other forms need fewer lists
			return
		}
		if err := errors.Join(err, Unmarshal(encoded, &again)); err != nil || !reflect.DeepEqual(first, again) {
			t.Errorf("the value of %x does not survive as %x: %v", b, encoded, err)
		}
	})
}
