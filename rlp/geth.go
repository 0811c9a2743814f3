package rlp

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"reflect"
	"sync"
	"unsafe"
)

// This file gives types that were written for go-ethereum the encoding that they have there. It recognizes
// them by their methods and names, which needs no import and works for forks too.

// A gethEncoder is an rlp.Encoder of go-ethereum.
type gethEncoder interface {
	EncodeRLP(w io.Writer) error
}

// A gethStream is the *rlp.Stream of go-ethereum, the argument of DecodeRLP.
type gethStream interface {
	Reset(r io.Reader, limit uint64)
}

var gethEncoderType = reflect.TypeFor[gethEncoder]()

func hasEncodeRLP(t reflect.Type) bool { return reflect.PointerTo(t).Implements(gethEncoderType) }

func decodeRLPOf(t reflect.Type) (reflect.Method, bool) {
	return decodeRLPIn(reflect.PointerTo(t))
}

func hasDecodeRLP(t reflect.Type) bool {
	_, ok := decodeRLPOf(t)
	return ok
}

// isRaw reports whether t is Raw or the rlp.RawValue of go-ethereum.
func isRaw(t reflect.Type) bool {
	return t == rawType || (isNamed(t, "rlp", "RawValue") && t.Kind() == reflect.Slice && isBytes(t))
}

// isUint256 reports whether t is uint256.Int. It has no DecodeRLP, because go-ethereum knows the type.
func isUint256(t reflect.Type) bool {
	return isNamed(t, "uint256", "Int") && t.AssignableTo(reflect.TypeFor[[4]uint64]()) && hasEncodeRLP(t)
}

func isNamed(t reflect.Type, pkg, name string) bool {
	return t.Name() == name && path.Base(t.PkgPath()) == pkg
}

// hasEncodingBytes reports whether t consists of bytes that encode themselves, which makes it a list.
func hasEncodingBytes(t reflect.Type) bool { return isBytes(t) && t.Elem().Implements(gethEncoderType) }

func callEncodeRLP(v any, dst []byte) ([]byte, error) {
	w := bytes.NewBuffer(dst)
	err := v.(gethEncoder).EncodeRLP(w)
	if err == nil && (w.Len() < len(dst) || !isValue(w.Bytes()[len(dst):])) {
		err = errEncodeRLP
	}
	return w.Bytes(), err
}

func hasGethDecoding(t reflect.Type) bool {
	return hasDecodeRLP(t) || isUint256(t) || (isBytes(t) && hasDecodeRLP(t.Elem()))
}

// geth makes the plan of a type for which hasGethDecoding is true.
func (m decPlanner) geth(plan *decPlan, t reflect.Type) (err error) {
	switch method, ok := decodeRLPOf(t); {
	case ok:
		plan.decode, err = decodeByMethod(t, method)
	case isUint256(t):
		plan.decode = decodeUint256
	default:
		err = m.byKind(plan, t)
	}
	plan.decode = orPlainForm(t, plan.decode)
	return err
}

// decodeByMethod returns a function that calls DecodeRLP with a stream of one checked value.
func decodeByMethod(t reflect.Type, method reflect.Method) (decodeFunc, error) {
	f := method.Type
	if f.NumIn() != 2 || f.In(1).Kind() != reflect.Pointer || !f.In(1).Implements(reflect.TypeFor[gethStream]()) ||
		f.NumOut() != 1 || f.Out(0) != reflect.TypeFor[error]() {
		return nil, &TypeError{t, "has a DecodeRLP that does not take go-ethereum's *rlp.Stream; implement Unmarshaler"}
	}
	embedded := promotionPath(t, decodeRLPIn)
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		raw, rest, err := check(b, depth)
		if err != nil {
			return b, err
		}
		allocateReceiver(p, embedded)
		unread := bytes.NewReader(raw)
		stream := reflect.New(f.In(1).Elem())
		stream.Interface().(gethStream).Reset(unread, uint64(len(raw)))
		if result := method.Func.Call([]reflect.Value{reflect.NewAt(t, p), stream})[0]; !result.IsNil() {
			return b, result.Interface().(error)
		}
		if unread.Len() > 0 {
			return b, ErrTrailing
		}
		return rest, nil
	}, nil
}

func decodeUint256(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	content, rest, err := splitInt(b)
	if err != nil {
		return b, err
	}
	if len(content) > 32 {
		return b, ErrOverflow
	}
	var words [4]uint64 // the least significant one first
	for i, c := range content {
		word := &words[(len(content)-1-i)/8]
		*word = *word<<8 | uint64(c)
	}
	*(*[4]uint64)(p) = words
	return rest, nil
}

// decodeTaggedUint256 decodes a *uint256.Int with a tag for nil. go-ethereum ignores the tag, so the empty
// string is 0. The empty list is the nil of version 0.2.0.
func decodeTaggedUint256(t reflect.Type, elem *decPlan) decodeFunc {
	number, null := decodePointer(t, elem), decodeNull(t, elem, emptyList)
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		if len(b) > 0 && b[0] == emptyList {
			return null(b, p, depth)
		}
		return number(b, p, depth)
	}
}

// A plainForm is the encoding that a type would have without its methods. Version 0.2.0 wrote it, so stored
// data may have it.
type plainForm struct {
	typ     reflect.Type
	enc     encPlan
	dec     decPlan
	current func(unsafe.Pointer) ([]byte, error) // encodes with the methods
}

// plainFormOf returns nil if t has none, such as a struct without exported fields.
func plainFormOf(t reflect.Type) *plainForm {
	f := &plainForm{typ: t, current: newCheckEncoder(t)}
	if newLossyEncPlanner().plain(&f.enc, t) != nil || currentDecoding.planner().plain(&f.dec, t) != nil {
		return nil
	}
	return f
}

// orPlainForm extends decode to the plain form of t. That is converted and passed to decode as well, so that a
// peer cannot use it to avoid the checks of DecodeRLP, or to set a field that the method computes.
func orPlainForm(t reflect.Type, decode decodeFunc) decodeFunc {
	form := sync.OnceValue(func() *plainForm { return plainFormOf(t) }) // later, because t may contain itself
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		rest, rejected := decode(b, p, depth)
		if rejected == nil || form() == nil {
			return rest, rejected
		}
		f, old := form(), reflect.New(t)
		rest, err := f.dec.decode(b, old.UnsafePointer(), depth)
		if err != nil {
			return b, rejected
		}
		converted, ok := f.convert(old, decode)
		if !ok {
			return b, fmt.Errorf("%w; if Kith 0.2.0 or earlier wrote the data, use UnmarshalLegacy", rejected)
		}
		reflect.NewAt(t, p).Elem().Set(converted.Elem())
		return rest, nil
	}
}

// convert encodes and decodes the value that old points to, and reports whether all its fields have survived.
func (f *plainForm) convert(old reflect.Value, decode decodeFunc) (converted reflect.Value, ok bool) {
	defer func() {
		if recover() != nil { // EncodeRLP may rely on what DecodeRLP checks
			ok = false
		}
	}()
	converted = reflect.New(f.typ)
	b, err := f.current(old.UnsafePointer())
	if err != nil {
		return converted, false
	}
	if _, err := decode(b, converted.UnsafePointer(), 0); err != nil {
		return converted, false
	}
	before, errBefore := f.enc.encode(nil, old.UnsafePointer(), 0)
	after, errAfter := f.enc.encode(nil, converted.UnsafePointer(), 0)
	return converted, errBefore == nil && errAfter == nil && bytes.Equal(before, after)
}
