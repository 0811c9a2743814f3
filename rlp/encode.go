package rlp

import (
	"math/big"
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Marshal returns the encoding of v. See [Append].
func Marshal(v any) ([]byte, error) {
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	b, err := Append(s.b[:0], v)
	if err != nil {
		return nil, err
	}
	s.keep(b)
	return clone(b), nil
}

// A scratch has the buffer of an earlier Marshal. Growing a new one takes longer than the encoding itself.
type scratch struct{ b []byte }

// maxIdleScratch is the largest buffer that is kept although the values have become small.
const maxIdleScratch = 1 << 20

// keep keeps a larger buffer only while the values fill a quarter of it. Without calls, the pool drops it.
func (s *scratch) keep(b []byte) {
	s.b = nil
	if cap(b) <= max(maxIdleScratch, 4*len(b)) {
		s.b = b
	}
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Append appends the encoding of v to dst. If v is a pointer, the value is not copied first. If
// there is an error, an [*EncodeError], Append returns dst unchanged.
func Append(dst []byte, v any) ([]byte, error) {
	out, err := appendAny(dst, v, 0)
	if err != nil {
		return dst, encodeError(reflect.TypeOf(v), err)
	}
	return out, nil
}

func appendAny(dst []byte, v any, depth int) ([]byte, error) {
	switch v := v.(type) {
	case nil:
		return append(dst, emptyList), nil
	case uint64:
		return AppendUint(dst, v), nil
	case uint:
		return AppendUint(dst, uint64(v)), nil
	case string:
		return AppendString(dst, v), nil
	case []byte:
		return AppendBytes(dst, v), nil
	}
	rv := reflect.ValueOf(v)
	t := rv.Type()
	if t.Kind() != reflect.Pointer {
		return appendCopy(dst, rv, t, depth)
	}
	plan, err := encPlanOf(t.Elem())
	if err != nil {
		return dst, err
	}
	if rv.IsNil() {
		return append(dst, plan.null), nil
	}
	return plan.encode(dst, rv.UnsafePointer(), depth)
}

// appendCopy encodes a value that has no address, from a copy that has one.
func appendCopy(dst []byte, rv reflect.Value, t reflect.Type, depth int) ([]byte, error) {
	plan, err := encPlanOf(t)
	if err != nil {
		return dst, err
	}
	p, ok := plan.copies.Get().(unsafe.Pointer)
	if !ok {
		p = reflect.New(t).UnsafePointer()
	}
	v := reflect.NewAt(t, p).Elem()
	v.Set(rv)
	dst, err = plan.encode(dst, p, depth)
	v.SetZero()
	plan.copies.Put(p)
	return dst, err
}

// An encPlan encodes values of one type. It is made once, with reflection, and works with field
// offsets from then on.
type encPlan struct {
	// encode appends the value at p, which is nested in depth lists. The depth stops the encoding of
	// a value that contains itself.
	encode func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error)
	typ    reflect.Type
	min    int       // the least number of bytes that encode appends
	null   byte      // the encoding of a nil pointer to the type
	err    error     // why the type cannot be encoded
	copies sync.Pool // of unsafe.Pointer to zero values of the type
}

// encPlans maps each reflect.Type that has been encoded to its *encPlan.
var encPlans sync.Map

// recentPlans is a cache in front of encPlans, indexed by the address of the type. A lookup takes a
// third of the time. A newer plan replaces the one in its place.
var recentPlans [64]atomic.Pointer[encPlan]

func encPlanOf(t reflect.Type) (*encPlan, error) {
	place := &recentPlans[reflect.ValueOf(t).Pointer()/64%uintptr(len(recentPlans))]
	if plan := place.Load(); plan != nil && plan.typ == t {
		return plan, plan.err
	}
	got, ok := encPlans.Load(t)
	if !ok {
		plan, err := newEncPlanner().plan(t)
		if err != nil {
			plan = &encPlan{typ: t, err: err}
		}
		got, _ = encPlans.LoadOrStore(t, plan)
	}
	plan := got.(*encPlan)
	place.Store(plan)
	return plan, plan.err
}

// An encPlanner makes the plans of a type and all types in it. It also holds incomplete plans, for
// types that contain themselves.
type encPlanner struct {
	legacy bool // the types of go-ethereum are not special
	lossy  bool // an inherited method may omit fields; see newCheckEncoder
	plans  map[reflect.Type]*encPlan
}

func newEncPlanner() encPlanner { return encPlanner{plans: map[reflect.Type]*encPlan{}} }

func (m encPlanner) plan(t reflect.Type) (*encPlan, error) {
	if plan := m.plans[t]; plan != nil {
		return plan, nil
	}
	plan := &encPlan{typ: t, min: 1, null: emptyList}
	if m.nullOf(t) == nullString {
		plan.null = emptyString
	}
	m.plans[t] = plan
	return plan, m.fill(plan, t)
}

func (m encPlanner) nullOf(t reflect.Type) null {
	if m.legacy {
		return plainNullOf(t)
	}
	return nullOf(t)
}

func (m encPlanner) fill(plan *encPlan, t reflect.Type) error {
	switch {
	case reflect.PointerTo(t).Implements(appenderType):
		plan.encode = m.encodeByMethod(t, appendRLPIn, callAppendRLP)
	case t == bigType:
		plan.encode = encodeBig
	case m.legacy:
		return m.fillLegacy(plan, t)
	case isExtension(t):
		m.planExtension(plan, t)
	case hasEncodeRLP(t):
		plan.encode = m.encodeByMethod(t, encodeRLPIn, callEncodeRLP)
	case hasEncodingBytes(t):
		return m.byKind(plan, t)
	case isRaw(t):
		plan.encode = encodeRaw
	default:
		return m.plain(plan, t)
	}
	return nil
}

// plain makes the plan of a type without regard to its methods.
func (m encPlanner) plain(plan *encPlan, t reflect.Type) error {
	if isBytes(t) {
		m.bytes(plan, t)
		return nil
	}
	return m.byKind(plan, t)
}

func (m encPlanner) byKind(plan *encPlan, t reflect.Type) error {
	switch t.Kind() {
	case reflect.Bool:
		plan.encode = encodeBool
	case reflect.Uint8:
		plan.encode = encodeUint[uint8]
	case reflect.Uint16:
		plan.encode = encodeUint[uint16]
	case reflect.Uint32:
		plan.encode = encodeUint[uint32]
	case reflect.Uint64:
		plan.encode = encodeUint[uint64]
	case reflect.Uint:
		plan.encode = encodeUint[uint]
	case reflect.String:
		plan.encode = encodeString
	case reflect.Interface:
		plan.encode = encodeInterface(t)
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

func encodeUint[T uint | uint8 | uint16 | uint32 | uint64](dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	return AppendUint(dst, uint64(*(*T)(p))), nil
}

func encodeBool(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	if *(*bool)(p) {
		return append(dst, 1), nil
	}
	return append(dst, emptyString), nil
}

func encodeBig(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	return AppendBig(dst, (*big.Int)(p))
}

func encodeString(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	return AppendString(dst, *(*string)(p)), nil
}

func encodeBytes(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	return AppendBytes(dst, *(*[]byte)(p)), nil
}

func (m encPlanner) bytes(plan *encPlan, t reflect.Type) {
	if t.Kind() == reflect.Slice {
		plan.encode = encodeBytes
		return
	}
	n := t.Len()
	if n > 1 {
		plan.min = headSize(n) + n
	}
	switch n {
	case 20:
		plan.encode = encode20
	case 32:
		plan.encode = encode32
	default:
		plan.encode = func(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
			return AppendBytes(dst, unsafe.Slice((*byte)(p), n)), nil
		}
	}
}

// encode32 encodes hashes. The constant size avoids a call for copying.
func encode32(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	dst = append(dst, emptyString+32)
	return append(dst, (*[32]byte)(p)[:]...), nil
}

func encode20(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	dst = append(dst, emptyString+20)
	return append(dst, (*[20]byte)(p)[:]...), nil
}

func encodeRaw(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
	raw := *(*Raw)(p)
	if !isValue(raw) {
		return dst, ErrNotValue
	}
	return append(dst, raw...), nil
}

// isValue reports whether b is exactly one value. It checks only the head.
func isValue(b []byte) bool {
	_, _, end, err := head(b)
	return err == nil && end == len(b)
}

func callAppendRLP(v any, dst []byte) ([]byte, error) {
	out, err := v.(Appender).AppendRLP(dst)
	if err == nil && (len(out) < len(dst) || !isValue(out[len(dst):])) {
		err = errAppendRLP
	}
	return out, err
}

func encodeCustom(t reflect.Type, call func(v any, dst []byte) ([]byte, error)) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	return func(dst []byte, p unsafe.Pointer, _ int) ([]byte, error) {
		out, err := call(reflect.NewAt(t, p).Interface(), dst)
		if err != nil {
			return dst, err
		}
		return out, nil
	}
}

func encodeInterface(t reflect.Type) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	return func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		v := reflect.NewAt(t, p).Elem()
		if v.IsNil() {
			return append(dst, emptyList), nil
		}
		return appendAny(dst, v.Elem().Interface(), depth)
	}
}

func (m encPlanner) pointer(plan *encPlan, t reflect.Type) error {
	elem, err := m.plan(t.Elem())
	plan.encode = encodePointer(elem, elem.null)
	return err
}

func encodePointer(elem *encPlan, null byte) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	return func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		p = *(*unsafe.Pointer)(p)
		if p == nil {
			return append(dst, null), nil
		}
		return elem.encode(dst, p, depth)
	}
}

func (m encPlanner) slice(plan *encPlan, t reflect.Type) error {
	size := t.Elem().Size()
	elem, err := m.plan(t.Elem())
	plan.encode = func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		first, n := elements(p)
		return encodeList(dst, first, n, size, elem, depth)
	}
	return err
}

func elements(p unsafe.Pointer) (first unsafe.Pointer, n int) {
	s := *(*[]struct{})(p) // slices of all types have the same layout
	return unsafe.Pointer(unsafe.SliceData(s)), len(s)
}

func (m encPlanner) array(plan *encPlan, t reflect.Type) error {
	elem, err := m.plan(t.Elem())
	n, size := t.Len(), t.Elem().Size()
	plan.min = ListSize(n * elem.min)
	plan.encode = func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		return encodeList(dst, p, n, size, elem, depth)
	}
	return err
}

func encodeList(dst []byte, p unsafe.Pointer, n int, size uintptr, elem *encPlan, depth int) ([]byte, error) {
	if depth >= MaxDepth {
		return dst, ErrTooDeep
	}
	start := len(dst)
	room := headSize(n * elem.min)
	dst = makeRoom(dst, room)
	dst, err := encodeElements(dst, p, n, size, elem, depth+1)
	if err != nil {
		return dst, err
	}
	return finishList(dst, start, room), nil
}

func encodeElements(dst []byte, p unsafe.Pointer, n int, size uintptr, elem *encPlan, depth int) ([]byte, error) {
	var err error
	for i := range n {
		if dst, err = elem.encode(dst, unsafe.Add(p, uintptr(i)*size), depth); err != nil {
			return dst, atIndex(i, err)
		}
	}
	return dst, nil
}

func (m encPlanner) structure(plan *encPlan, t reflect.Type) error {
	fields, err := fieldsOf(t)
	if err != nil {
		return err
	}
	least, optional := 0, false
	var list []encField
	for _, f := range fields {
		ef, err := m.field(f)
		if err != nil {
			return atField(f.name, err)
		}
		optional = optional || f.optional || f.tail
		least += ef.min
		list = append(list, ef)
	}
	plan.min = ListSize(least)
	plan.encode = encodeStruct(list, least, optional)
	return nil
}

// An encField is a field of a struct with its encoder.
type encField struct {
	field
	shape  shape
	size   int // of its type
	min    int // the least number of bytes that it takes
	encode func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error)
}

// A shape is a type that is common in structs. encodeFields encodes it itself, because calling
// encode would take as long as the encoding.
type shape uint8

const (
	noShape shape = iota
	shapeUint16
	shapeUint64
	shapeBig   // by pointer
	shapeBytes // a slice
	shapeHash  // an array of 32 bytes
	shapeKey   // an array of 64 bytes
	shapeArray // an array of any other size
)

// shapeOf returns the shape of a type. A type with its own encoding has none, even if its kind
// matches.
func shapeOf(t reflect.Type) shape {
	switch {
	case t.Kind() == reflect.Pointer && t.Elem() == bigType:
		return shapeBig
	case reflect.PointerTo(t).Implements(appenderType), hasEncodeRLP(t), hasEncodingBytes(t), isRaw(t):
		return noShape
	case t.Kind() == reflect.Uint16:
		return shapeUint16
	case t.Kind() == reflect.Uint64:
		return shapeUint64
	case !isBytes(t):
		return noShape
	case t.Kind() == reflect.Slice:
		return shapeBytes
	case t.Len() == 32:
		return shapeHash
	case t.Len() == 64:
		return shapeKey
	}
	return shapeArray
}

func (m encPlanner) field(f field) (encField, error) {
	t := f.typ
	if f.tail || f.null != untagged {
		t = t.Elem()
	}
	plan, err := m.plan(t)
	if err != nil {
		return encField{}, err
	}
	ef := encField{field: f, shape: shapeOf(t), size: int(t.Size()), encode: plan.encode}
	switch {
	case f.optional || f.tail: // may be missing
	case f.null != untagged:
		ef.min = 1
	default:
		ef.min = plan.min
	}
	if f.tail || f.null != untagged {
		ef.shape = noShape
	}
	switch {
	case f.tail:
		ef.encode = encodeTail(f.typ, plan)
	case f.null == byType, f.null != untagged && isUint256(t) && !m.legacy:
		ef.encode = encodePointer(plan, plan.null)
	case f.null == nullString:
		ef.encode = encodePointer(plan, emptyString)
	case f.null == nullList:
		ef.encode = encodePointer(plan, emptyList)
	case plan.encode == nil: // not complete yet: the type contains itself
		ef.encode = func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) { return plan.encode(dst, p, depth) }
	}
	return ef, nil
}

func encodeTail(t reflect.Type, elem *encPlan) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	size := t.Elem().Size()
	return func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		first, n := elements(p)
		return encodeElements(dst, first, n, size, elem, depth)
	}
}

// encodeStruct encodes fields that take at least least bytes together. optional reports whether the
// last ones may be omitted.
func encodeStruct(fields []encField, least int, optional bool) func([]byte, unsafe.Pointer, int) ([]byte, error) {
	room := headSize(least)
	return func(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
		if depth >= MaxDepth {
			return dst, ErrTooDeep
		}
		fields := fields
		for optional && len(fields) > 0 && fields[len(fields)-1].empty(p) {
			fields = fields[:len(fields)-1]
		}
		start := len(dst)
		dst = makeRoom(dst, room)
		dst, err := encodeFields(dst, p, fields, depth+1)
		if err != nil {
			return dst, err
		}
		return finishList(dst, start, room), nil
	}
}

// empty reports whether the field of the struct at p may be omitted.
func (f *encField) empty(p unsafe.Pointer) bool {
	p = unsafe.Add(p, f.offset)
	switch {
	case f.tail:
		_, n := elements(p)
		return n == 0
	case !f.optional:
		return false
	case f.typ.Kind() == reflect.Pointer:
		return *(*unsafe.Pointer)(p) == nil
	case f.typ == bigType:
		return (*big.Int)(p).Sign() == 0
	}
	return reflect.NewAt(f.typ, p).Elem().IsZero()
}

func encodeFields(dst []byte, p unsafe.Pointer, fields []encField, depth int) ([]byte, error) {
	var err error
	for i := range fields {
		f := &fields[i]
		at := unsafe.Add(p, f.offset)
		switch f.shape {
		case shapeUint16:
			if x := *(*uint16)(at); x > 0xff {
				dst = append(dst, emptyString+2, byte(x>>8), byte(x))
			} else {
				dst = AppendUint(dst, uint64(x))
			}
		case shapeUint64:
			dst = AppendUint(dst, *(*uint64)(at))
		case shapeBig:
			if x := *(**big.Int)(at); x != nil && x.IsUint64() {
				dst = AppendUint(dst, x.Uint64())
				continue
			}
			fallthrough // nil, large or negative
		default:
			if dst, err = f.encode(dst, at, depth); err != nil {
				return dst, atField(f.name, err)
			}
		case shapeBytes:
			dst = AppendBytes(dst, *(*[]byte)(at))
		case shapeHash:
			dst = append(dst, emptyString+32)
			dst = append(dst, (*[32]byte)(at)[:]...)
		case shapeKey:
			dst = append(dst, emptyString+56, 64)
			dst = append(dst, (*[64]byte)(at)[:]...)
		case shapeArray:
			dst = AppendBytes(dst, unsafe.Slice((*byte)(at), f.size))
		}
	}
	return dst, nil
}
