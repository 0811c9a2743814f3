package rlp

import (
	"math/big"
	"reflect"
	"slices"
	"strings"
)

// An Appender is a type with its own encoding.
type Appender interface {
	// AppendRLP appends one value to dst. If it returns an error, what it has appended is ignored.
	// It is not called for nil pointers.
	AppendRLP(dst []byte) ([]byte, error)
}

// An Unmarshaler decodes itself. The method needs a pointer receiver.
type Unmarshaler interface {
	// UnmarshalRLP receives one value including its head. All heads in it are canonical and not
	// nested too deeply. raw is valid only until UnmarshalRLP returns.
	UnmarshalRLP(raw []byte) error
}

var (
	appenderType    = reflect.TypeFor[Appender]()
	unmarshalerType = reflect.TypeFor[Unmarshaler]()
	bigType         = reflect.TypeFor[big.Int]()
	rawType         = reflect.TypeFor[Raw]()
)

// A field is an exported field of a struct, with the options of its tag.
type field struct {
	name     string
	typ      reflect.Type
	offset   uintptr
	optional bool
	tail     bool
	null     null
}

// null is the encoding of a nil pointer.
type null uint8

const (
	untagged   null = iota // encoded as byType, never decoded as nil
	byType                 // nullString or nullList, depending on the type
	nullString             // the empty string
	nullList               // the empty list
)

func tagOf(f reflect.StructField) []string {
	return strings.FieldsFunc(f.Tag.Get("rlp"), func(r rune) bool { return r == ',' || r == ' ' })
}

func fieldsOf(t reflect.Type) ([]field, error) {
	var fields []field
	exported := 0
	for sf := range t.Fields() {
		if !sf.IsExported() {
			continue
		}
		exported++
		tag := tagOf(sf)
		if slices.Contains(tag, "-") {
			continue
		}
		f := field{name: sf.Name, typ: sf.Type, offset: sf.Offset}
		if reason := f.parse(tag); reason != "" {
			return nil, atField(f.name, &TypeError{f.typ, reason})
		}
		if n := len(fields); n > 0 {
			if reason := f.orderProblem(fields[n-1]); reason != "" {
				return nil, atField(f.name, &TypeError{f.typ, reason})
			}
		}
		fields = append(fields, f)
	}
	if exported == 0 && t.NumField() > 0 {
		return nil, &TypeError{t, "has no exported fields; implement Appender and Unmarshaler"}
	}
	return fields, nil
}

// parse parses the words of a tag. It returns a description of the problem, or "".
func (f *field) parse(tag []string) string {
	for _, word := range tag {
		switch word {
		case "optional":
			f.optional = true
		case "tail":
			f.tail = true
			if f.typ.Kind() != reflect.Slice || isBytes(f.typ) {
				return "cannot be tail: it is not a slice of values"
			}
		case "nil", "nilString", "nilList":
			f.null = map[string]null{"nil": byType, "nilString": nullString, "nilList": nullList}[word]
			if f.typ.Kind() != reflect.Pointer {
				return "cannot be " + word + ": it is not a pointer"
			}
		default:
			return "has an unknown rlp tag, " + word
		}
	}
	if f.optional && f.tail {
		return "cannot be both optional and tail: a tail may always be empty"
	}
	return ""
}

// orderProblem returns why the field cannot follow last, or "".
func (f *field) orderProblem(last field) string {
	switch {
	case last.tail:
		return "cannot come after " + last.name + ", which takes all remaining elements"
	case last.optional && !f.optional && !f.tail:
		return "must be optional like " + last.name + " before it"
	}
	return ""
}

// isBytes reports whether t is a slice or an array that is encoded as a string.
func isBytes(t reflect.Type) bool {
	if k := t.Kind(); k != reflect.Slice && k != reflect.Array {
		return false
	}
	e := t.Elem()
	p := reflect.PointerTo(e)
	return e.Kind() == reflect.Uint8 && !p.Implements(appenderType) && !p.Implements(unmarshalerType)
}

func nullOf(t reflect.Type) null {
	switch {
	case isUint256(t):
		return nullString
	case hasEncodingBytes(t):
		return nullList
	}
	return plainNullOf(t)
}

// plainNullOf is nullOf without regard to the types of go-ethereum.
func plainNullOf(t reflect.Type) null {
	switch t.Kind() {
	case reflect.Bool, reflect.String,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return nullString
	}
	if t == bigType || isBytes(t) {
		return nullString
	}
	return nullList
}

func unsupported(t reflect.Type) error {
	reason := "has no encoding"
	switch t.Kind() {
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		reason = "is signed; RLP has unsigned integers only"
	case reflect.Float32, reflect.Float64, reflect.Complex64, reflect.Complex128:
		reason = "is not an integer; RLP has unsigned integers only"
	case reflect.Map:
		reason = "is a map, which has no order; use a slice of pairs"
	case reflect.Interface:
		reason = "can be decoded only if it has no methods"
	}
	return &TypeError{t, reason}
}
