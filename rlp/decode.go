package rlp

import (
	"fmt"
	"math/big"
	"reflect"
	"sync"
	"unsafe"
)

// Unmarshal decodes b, which must be exactly one value, and stores the result in the value that v
// points to. The package comment describes the encoding of each type.
//
// The result shares no memory with b or with the previous contents of v, except that Unmarshal
// decodes into existing non-nil pointers. An error about b or the type of v is a [*DecodeError]; v
// then contains what was decoded before it.
func Unmarshal(b []byte, v any) error { return currentDecoding.unmarshal(b, v) }

// A decoding is a set of rules for decoding, with the plans that follow them.
type decoding struct {
	legacy  bool     // the types of go-ethereum are not special
	checked bool     // with legacy: their DecodeRLP must still accept each value
	plans   sync.Map // from reflect.Type to *decPlan
}

var currentDecoding decoding

func (d *decoding) unmarshal(b []byte, v any) error {
	rv := reflect.ValueOf(v)
	if rv.Kind() != reflect.Pointer || rv.IsNil() {
		return &DecodeError{fmt.Sprintf("%T", v), "", errTarget}
	}
	t := rv.Type().Elem()
	plan, err := d.planOf(t)
	if err == nil {
		b, err = plan.decode(b, rv.UnsafePointer(), 0)
		if err == nil && len(b) > 0 {
			err = ErrTrailing
		}
	}
	if err != nil {
		return decodeError(t, err)
	}
	return nil
}

// A decodeFunc stores the first value of b, which is nested in depth lists, in the Go value at p.
type decodeFunc func(b []byte, p unsafe.Pointer, depth int) (rest []byte, err error)

// A decPlan decodes values of one type.
type decPlan struct {
	decode decodeFunc
	err    error // why the type cannot be decoded
}

func (d *decoding) planOf(t reflect.Type) (*decPlan, error) {
	if got, ok := d.plans.Load(t); ok {
		plan := got.(*decPlan)
		return plan, plan.err
	}
	plan, err := d.planner().plan(t)
	if err != nil {
		plan = &decPlan{err: err}
	}
	got, _ := d.plans.LoadOrStore(t, plan)
	plan = got.(*decPlan)
	return plan, plan.err
}

// A decPlanner makes the plans of a type and of all types that it contains, like an encPlanner.
type decPlanner struct {
	legacy, checked bool
	plans           map[reflect.Type]*decPlan
}

func (d *decoding) planner() decPlanner {
	return decPlanner{d.legacy, d.checked, map[reflect.Type]*decPlan{}}
}

func (m decPlanner) plan(t reflect.Type) (*decPlan, error) {
	if plan := m.plans[t]; plan != nil {
		return plan, nil
	}
	plan := new(decPlan)
	m.plans[t] = plan
	return plan, m.fill(plan, t)
}

func (m decPlanner) fill(plan *decPlan, t reflect.Type) error {
	switch {
	case reflect.PointerTo(t).Implements(unmarshalerType):
		plan.decode = decodeCustom(t)
	case !m.legacy && isExtension(t):
		return m.extension(plan, t)
	case m.checked && hasGethDecoding(t) && promotionPath(t, decodeRLPIn) == nil:
		return m.plainChecked(plan, t)
	case hasGethDecoding(t) && !m.legacy:
		return m.geth(plan, t)
	case t == bigType:
		plan.decode = decodeBig
	case t == rawType, isRaw(t) && !m.legacy:
		plan.decode = decodeRaw
	default:
		return m.plain(plan, t)
	}
	return nil
}

// plain makes the plan of a type without regard to its methods.
func (m decPlanner) plain(plan *decPlan, t reflect.Type) error {
	switch {
	case isBytes(t) && t.Kind() == reflect.Slice:
		plan.decode = decodeBytes
	case isBytes(t):
		plan.decode = decodeByteArray(t.Len())
	case t.Kind() == reflect.Interface && t.NumMethod() == 0:
		plan.decode = decodeInterface
	default:
		return m.byKind(plan, t)
	}
	return nil
}

func (m decPlanner) byKind(plan *decPlan, t reflect.Type) error {
	switch t.Kind() {
	case reflect.Bool:
		plan.decode = decodeBool
	case reflect.Uint8:
		plan.decode = decodeUint[uint8]
	case reflect.Uint16:
		plan.decode = decodeUint[uint16]
	case reflect.Uint32:
		plan.decode = decodeUint[uint32]
	case reflect.Uint64:
		plan.decode = decodeUint[uint64]
	case reflect.Uint:
		plan.decode = decodeUint[uint]
	case reflect.String:
		plan.decode = decodeString
	case reflect.Pointer:
		return m.pointer(plan, t)
	case reflect.Slice:
		return m.slice(plan, t)
	case reflect.Array:
		return m.array(plan, t)
	case reflect.Struct:
		return m.structure(plan, t)
	default:
		return unsupported(t)
	}
	return nil
}

func decodeUint[T uint | uint8 | uint16 | uint32 | uint64](b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	x, rest, err := SplitUint(b)
	if err == nil && x > uint64(^T(0)) {
		err = ErrOverflow
	}
	if err != nil {
		return b, err
	}
	*(*T)(p) = T(x)
	return rest, nil
}

func decodeBool(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	x, rest, err := SplitUint(b)
	if (err == nil && x > 1) || err == ErrOverflow {
		err = ErrBool
	}
	if err != nil {
		return b, err
	}
	*(*bool)(p) = x == 1
	return rest, nil
}

func decodeBig(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	content, rest, err := splitInt(b)
	if err == nil {
		(*big.Int)(p).SetBytes(content)
	}
	return rest, err
}

func decodeString(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	content, rest, err := SplitString(b)
	if err == nil {
		*(*string)(p) = string(content)
	}
	return rest, err
}

func decodeBytes(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	content, rest, err := SplitString(b)
	if err == nil {
		*(*[]byte)(p) = clone(content)
	}
	return rest, err
}

// clone returns a copy of b with no spare capacity. It is never nil, so that an optional field that
// holds an empty string is encoded again.
func clone(b []byte) []byte {
	c := make([]byte, len(b))
	copy(c, b)
	return c
}

func decodeByteArray(n int) decodeFunc {
	return func(b []byte, p unsafe.Pointer, _ int) ([]byte, error) {
		return fill(unsafe.Slice((*byte)(p), n), b)
	}
}

func decodeRaw(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
	raw, rest, err := check(b, depth)
	if err == nil {
		*(*Raw)(p) = clone(raw)
	}
	return rest, err
}

func decodeCustom(t reflect.Type) decodeFunc {
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		raw, rest, err := check(b, depth)
		if err == nil {
			err = reflect.NewAt(t, p).Interface().(Unmarshaler).UnmarshalRLP(raw)
		}
		return rest, err
	}
}

func decodeInterface(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
	v, rest, err := decodeAny(b, depth)
	if err == nil {
		*(*any)(p) = v
	}
	return rest, err
}

func decodeAny(b []byte, depth int) (v any, rest []byte, err error) {
	kind, content, rest, err := Split(b)
	if err != nil {
		return nil, b, err
	}
	if kind == String {
		return clone(content), rest, nil
	}
	if depth >= MaxDepth {
		return nil, b, ErrTooDeep
	}
	n, err := Count(content)
	if err != nil {
		return nil, b, atIndex(n, err)
	}
	list := make([]any, 0, min(n, 64))
	for len(content) > 0 {
		if v, content, err = decodeAny(content, depth+1); err != nil {
			return nil, b, atIndex(len(list), err)
		}
		list = append(list, v)
	}
	return list, rest, nil
}

func (m decPlanner) pointer(plan *decPlan, t reflect.Type) error {
	elem, err := m.plan(t.Elem())
	plan.decode = decodePointer(t.Elem(), elem)
	return err
}

func decodePointer(t reflect.Type, elem *decPlan) decodeFunc {
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		pp := (*unsafe.Pointer)(p)
		if *pp == nil {
			*pp = reflect.New(t).UnsafePointer()
		}
		return elem.decode(b, *pp, depth)
	}
}

// decodeNull is decodePointer for fields in which the byte empty stands for nil. It rejects the
// empty value of the other kind.
func decodeNull(t reflect.Type, elem *decPlan, empty byte) decodeFunc {
	decode := decodePointer(t, elem)
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		switch {
		case len(b) == 0 || (b[0] != emptyString && b[0] != emptyList):
			return decode(b, p, depth)
		case b[0] == empty:
			*(*unsafe.Pointer)(p) = nil
			return b[1:], nil
		case empty == emptyList:
			return b, ErrExpectedList
		}
		return b, ErrExpectedString
	}
}

func (m decPlanner) slice(plan *decPlan, t reflect.Type) error {
	elem, err := m.plan(t.Elem())
	all := decodeElements(t, elem)
	plan.decode = func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		content, rest, err := splitNested(b, depth)
		if err == nil {
			err = all(content, p, depth+1)
		}
		return rest, err
	}
	return err
}

func splitNested(b []byte, depth int) (content, rest []byte, err error) {
	content, rest, err = SplitList(b)
	if err == nil && depth >= MaxDepth {
		err = ErrTooDeep
	}
	return content, rest, err
}

// firstGrowth is the initial size in bytes of a slice that is being decoded.
const firstGrowth = 4 << 10

// decodeElements returns a function that decodes all values of b into a new slice of type t at p.
// The slice starts with firstGrowth bytes and doubles, because Count does not check whether the
// values can be decoded.
func decodeElements(t reflect.Type, elem *decPlan) func(b []byte, p unsafe.Pointer, depth int) error {
	size := t.Elem().Size()
	first := max(4, firstGrowth/int(max(size, 1)))
	empty := reflect.MakeSlice(t, 0, 0)
	return func(b []byte, p unsafe.Pointer, depth int) error {
		n, err := Count(b)
		if err != nil {
			return atIndex(n, err)
		}
		s := reflect.NewAt(t, p).Elem()
		s.Set(empty)
		for i := range n {
			if i == s.Cap() {
				s.SetLen(i)
				s.Grow(min(n-i, max(i, first)))
			}
			if b, err = elem.decode(b, unsafe.Add(s.UnsafePointer(), uintptr(i)*size), depth); err != nil {
				s.SetLen(i)
				return atIndex(i, err)
			}
		}
		s.SetLen(n)
		return nil
	}
}

func (m decPlanner) array(plan *decPlan, t reflect.Type) error {
	elem, err := m.plan(t.Elem())
	n, size := t.Len(), t.Elem().Size()
	plan.decode = func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		content, rest, err := splitNested(b, depth)
		if err != nil {
			return b, err
		}
		for i := range n {
			if len(content) == 0 {
				return b, atIndex(i, ErrTooFew)
			}
			if content, err = elem.decode(content, unsafe.Add(p, uintptr(i)*size), depth+1); err != nil {
				return b, atIndex(i, err)
			}
		}
		if len(content) > 0 {
			return b, ErrTooMany
		}
		return rest, nil
	}
	return err
}

func (m decPlanner) structure(plan *decPlan, t reflect.Type) error {
	fields, err := fieldsOf(t)
	if err != nil {
		return err
	}
	var list []decField
	for _, f := range fields {
		df, err := m.field(f)
		if err != nil {
			return atField(f.name, err)
		}
		list = append(list, df)
	}
	plan.decode = decodeStruct(list)
	return nil
}

// A decField is a field of a struct with its decoder.
type decField struct {
	field
	decode decodeFunc
}

func (m decPlanner) field(f field) (decField, error) {
	t := f.typ
	if f.tail || f.null != untagged {
		t = t.Elem()
	}
	plan, err := m.plan(t)
	if err != nil {
		return decField{}, err
	}
	df := decField{field: f, decode: plan.decode}
	null := f.null
	if null == byType {
		null = m.nullOf(t)
	}
	switch {
	case f.tail:
		all := decodeElements(f.typ, plan)
		df.decode = func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) { return nil, all(b, p, depth) }
	case null != untagged && isUint256(t) && !m.legacy:
		df.decode = decodeTaggedUint256(t, plan)
	case null == nullString:
		df.decode = decodeNull(t, plan, emptyString)
	case null == nullList:
		df.decode = decodeNull(t, plan, emptyList)
	case plan.decode == nil: // not complete yet: the type contains itself
		df.decode = func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) { return plan.decode(b, p, depth) }
	}
	return df, nil
}

func (m decPlanner) nullOf(t reflect.Type) null {
	if m.legacy {
		return plainNullOf(t)
	}
	return nullOf(t)
}

func decodeStruct(fields []decField) decodeFunc {
	return func(b []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		content, rest, err := splitNested(b, depth)
		if err != nil {
			return b, err
		}
		for i := range fields {
			f := &fields[i]
			if len(content) == 0 && !f.tail {
				if !f.optional {
					return b, atField(f.name, ErrTooFew)
				}
				reflect.NewAt(f.typ, unsafe.Add(p, f.offset)).Elem().SetZero()
				continue
			}
			if content, err = f.decode(content, unsafe.Add(p, f.offset), depth+1); err != nil {
				return b, atField(f.name, err)
			}
		}
		if len(content) > 0 {
			return b, ErrTooMany
		}
		return rest, nil
	}
}
