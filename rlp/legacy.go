package rlp

import (
	"reflect"
	"unsafe"
)

// UnmarshalLegacy is like [Unmarshal], but decodes what Kith 0.2.0 and earlier wrote. Those versions did not
// know the types of go-ethereum: at every depth, they encoded such a type by its exported fields or
// its elements. For all other types, the two functions are the same.
//
// Use it for stored data. It does not call DecodeRLP, and so skips the checks of that method.
//
// Unmarshal accepts most such data, but can return another value without an error: it keeps the head of a RawValue,
// can confuse fields that EncodeRLP reorders, and reads a nil *uint256.Int with the tag nilString as 0.
func UnmarshalLegacy(b []byte, v any) error { return legacyDecoding.unmarshal(b, v) }

var legacyDecoding = decoding{legacy: true}

// fillLegacy makes the plan of the legacy encoding for a type that is neither an Appender nor a big.Int.
func (m encPlanner) fillLegacy(plan *encPlan, t reflect.Type) error {
	switch {
	case t == rawType:
		plan.encode = encodeRaw
	case t.Kind() == reflect.Interface:
		plan.encode = m.encodeLegacyInterface(t)
	default:
		return m.plain(plan, t)
	}
	return nil
}

// encodeLegacyInterface makes a plan for each value. Only an interface inside an extension needs it.
func (m encPlanner) encodeLegacyInterface(t reflect.Type) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	return func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		v := reflect.NewAt(t, p).Elem().Elem()
		if !v.IsValid() {
			return append(dst, emptyList), nil
		}
		plan := m.legacyPlan(v.Type())
		if plan == nil {
			return dst, errNeedsMethod
		}
		addressable := reflect.New(v.Type())
		addressable.Elem().Set(v)
		return plan.encode(dst, addressable.UnsafePointer(), depth)
	}
}
