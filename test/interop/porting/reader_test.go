package porting

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"testing"

	gethrlp "github.com/ethereum/go-ethereum/rlp"

	"kith/rlp"
)

func readers(b ...byte) (*rlp.Reader, *gethrlp.Stream) {
	return rlp.NewReader(b), gethrlp.NewStream(bytes.NewReader(b), 0)
}

// outcome returns the value, or the class of the error.
func outcome[T any](v T, err error) any {
	switch err {
	case nil:
		return v
	case rlp.ErrExpectedList, gethrlp.ErrExpectedList:
		return "no list"
	case rlp.ErrExpectedString, gethrlp.ErrExpectedString:
		return "no string"
	}
	return "invalid"
}

func TestReader_SameAsStream(t *testing.T) {
	for first := range 256 {
		b := append([]byte{byte(first), 0x80}, make([]byte, 130)...)
		name := fmt.Sprintf(" of %x", b[:2])
		kind, content, rest, err := rlp.Split(b)
		gethKind, gethContent, gethRest, gethErr := gethrlp.Split(b)
		same(t, "Split"+name, outcome([]any{uint8(kind), content, rest}, err), outcome([]any{uint8(max(gethKind, gethrlp.String)), gethContent, gethRest}, gethErr))
		r, s := readers(b...)
		same(t, "Bytes"+name, outcome(r.Bytes()), outcome(s.Bytes()))
		r, s = readers(b...)
		same(t, "Raw"+name, outcome(r.Raw()), outcome(s.Raw()))
		r, s = readers(b...)
		want := outcome(s.Uint64()) // geth's Uint is a deprecated name for it
		same(t, "Uint64"+name, outcome(r.Uint64()), want)
		same(t, "Uint"+name, outcome(rlp.NewReader(b).Uint(math.MaxUint64)), want)
		r, s = readers(b...)
		_, gethErr = s.List()
		same(t, "List"+name, outcome("open", r.List()), outcome("open", gethErr))
		same(t, "ListEnd"+name, r.ListEnd() == nil, s.ListEnd() == nil)
	}
}

func TestReader_Differences(t *testing.T) {
	for b, want := range map[byte]string{1: "string; Byte", 0x80: "string; String", 0xc0: "list; List"} {
		r, s := readers(b)
		kind, _, err := s.Kind()
		noError(t, err)
		differ(t, "Kind", must(r.Kind()), kind, want)
	}

	input := []byte{0x82, 1, 2}
	r, s := readers(input...)
	ours, theirs := must(r.Bytes()), must(s.Bytes())
	clear(input)
	differ(t, "Bytes after the input has changed", ours, theirs, "[0 0]; [1 2]")
	_, err := r.Bytes()
	_, gethErr := s.Bytes()
	differ(t, "the end of the input", err, gethErr, rlp.ErrTooFew.Error()+"; EOF")

	r, s = readers(0x81, 1)
	differ(t, "Raw of a byte with a needless head", outcome(r.Raw()), outcome(s.Raw()), "invalid; [129 1]")

	err, gethErr = rlp.Unmarshal([]byte{1}, new([]uint)), gethrlp.DecodeBytes([]byte{1}, new([]uint))
	differ(t, "decoding wraps ErrExpectedList", errors.Is(err, rlp.ErrExpectedList), errors.Is(gethErr, gethrlp.ErrExpectedList), "true; false")
}
