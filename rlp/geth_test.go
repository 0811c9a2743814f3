package rlp

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// The module test/interop has the tests with go-ethereum's own types.

type stream struct{ io.Reader }

func (s *stream) Reset(r io.Reader, _ uint64) { s.Reader = r }

// A percent is encoded as its Value alone. DecodeRLP checks it, and computes Rest.
type percent struct{ Value, Rest uint64 }

var errPercent = errors.New("not a percentage")

func (p *percent) EncodeRLP(w io.Writer) error {
	if p.Value > 120 {
		panic("invalid")
	}
	_, err := w.Write(AppendUint(nil, p.Value))
	return err
}

func (p *percent) DecodeRLP(s *stream) error {
	if NewDecoder(s, 0).Decode(&p.Value) != nil || p.Value > 100 {
		return errPercent
	}
	p.Rest = 100 - p.Value
	return nil
}

type bothKinds struct{ percent }

func (bothKinds) AppendRLP(dst []byte) ([]byte, error) { return append(dst, 1), nil }
func (*bothKinds) UnmarshalRLP([]byte) error           { return nil }

type halfPorted struct{ A uint }

func (halfPorted) EncodeRLP(io.Writer) error { return nil }
func (*halfPorted) DecodeRLP(*Reader) error  { return nil }

func TestEncodeRLP(t *testing.T) {
	b, err := Append([]byte{0xff}, []any{percent{7, 93}, &percent{8, 92}, (*percent)(nil), bothKinds{}})
	if got, want := fmt.Sprintf("%x", b), "ffc40708c001"; got != want || err != nil {
		t.Errorf("Append = %s, %v; want %s", got, err, want)
	}
	if _, err := Marshal(halfPorted{}); !errors.Is(err, ErrNotValue) {
		t.Errorf("Marshal with an EncodeRLP that writes nothing = %v, want %v", err, ErrNotValue)
	}
}

type twoValues struct{ X, Y uint8 }

func (v twoValues) EncodeRLP(w io.Writer) error {
	_, err := w.Write([]byte{v.X, v.Y})
	return err
}

func TestEncodeRLP_SeveralValues(t *testing.T) {
	_, err := Marshal([]twoValues{{1, 2}})
	const want = "rlp: encode []rlp.twoValues[0]: EncodeRLP must write exactly one value"
	if !errors.Is(err, ErrNotValue) || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("Marshal = %v, want ErrNotValue with the text %q", err, want)
	}
}

func TestDecodeRLP(t *testing.T) {
	for _, tt := range []struct {
		name, input string
		err         error
	}{
		{"own form", "07", nil},
		{"own form, invalid", "65", errPercent},
		{"not canonical", "8107", ErrSize},
		{"plain form", "c2075d", nil},
		{"plain form, invalid", "c26580", errPercent},
		{"plain form, forged field", "c20701", errPercent},
		{"plain form, EncodeRLP panics", "c27f80", errPercent},
	} {
		var got percent
		if err := Unmarshal(unhex(t, tt.input), &got); !errors.Is(err, tt.err) || err == nil && got != (percent{7, 93}) {
			t.Errorf("%s: Unmarshal = %v, %v; want error %v", tt.name, got, err, tt.err)
		}
	}
	if err := Unmarshal([]byte{101}, new(bothKinds)); err != nil {
		t.Errorf("Unmarshal = %v, want the nil of UnmarshalRLP", err)
	}
	if err := Unmarshal([]byte{0xc1, 1}, new(halfPorted)); err == nil || !strings.Contains(err.Error(), "implement Unmarshaler") {
		t.Errorf("Unmarshal with another DecodeRLP = %v, want advice", err)
	}
}

func TestUnmarshalLegacy(t *testing.T) {
	stored := unhex(t, "c4c3c20701")
	var got struct{ All []*percent }
	if err := Unmarshal(stored, &got); err == nil || !strings.Contains(err.Error(), "use UnmarshalLegacy") {
		t.Errorf("Unmarshal = %v, want advice", err)
	}
	if err := UnmarshalLegacy(stored, &got); err != nil || len(got.All) != 1 || *got.All[0] != (percent{7, 1}) {
		t.Errorf("UnmarshalLegacy = %v, %v; want all fields", got, err)
	}
}

func FuzzDecodeRLP(f *testing.F) {
	f.Add([]byte("\xc4\x07\xc2\x07\x5d"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var all []percent
		if Unmarshal(b, &all) != nil {
			return
		}
		for _, p := range all {
			if p.Value > 100 || p.Value+p.Rest != 100 {
				t.Errorf("Unmarshal(%x) yields %v, which DecodeRLP never does", b, p)
			}
		}
	})
}

func TestMarshal_RepeatsTheSameTypeError(t *testing.T) {
	for range 2 {
		_, err := Marshal([]any{struct{ Sent time.Time }{}})
		if e, ok := errors.AsType[*EncodeError](err); !ok || e.Path != "[0].Sent" {
			t.Errorf("Marshal = %v, want an error at [0].Sent", err)
		}
	}
}
