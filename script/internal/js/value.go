package js

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"unicode/utf8"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

func (vm *VM) Undefined() Value { return vm.borrowed(undefined()) }

func (vm *VM) Bool(b bool) Value {
	var n int32
	if b {
		n = 1
	}
	return vm.borrowed(tagged(lib.EJS_TAG_BOOL, n))
}

func (vm *VM) Number(f float64) Value {
	if n := int32(f); float64(n) == f && (n != 0 || !math.Signbit(f)) {
		return vm.borrowed(tagged(lib.EJS_TAG_INT, n))
	}
	return vm.borrowed(float(f))
}

// Int returns a number, which is rounded beyond 2^53.
func (vm *VM) Int(i int) Value {
	if n := int32(i); int(n) == i {
		return vm.borrowed(tagged(lib.EJS_TAG_INT, n))
	}
	return vm.borrowed(float(float64(i)))
}

func (vm *VM) BigInt(i int64) Value {
	if vm.unusable != nil {
		return Value{}
	}
	return vm.newValue(lib.XJS_NewBigInt64(vm.tls, vm.ctx, i))
}

// String returns a string. Invalid UTF-8 is replaced by U+FFFD.
func (vm *VM) String(s string) Value {
	if vm.unusable != nil {
		return Value{}
	}
	return vm.newValue(vm.newString(s))
}

// WTF8 returns a string. text must be valid UTF-8, except that surrogates may be encoded like characters.
// It may be the result of View.
func (vm *VM) WTF8(text []byte) Value {
	if vm.unusable != nil {
		return Value{}
	}
	return vm.newValue(vm.uncheckedString(sharedString(text)))
}

// Object returns a new empty object.
func (vm *VM) Object() Value {
	if vm.unusable != nil {
		return Value{}
	}
	return vm.newValue(lib.XJS_NewObject(vm.tls, vm.ctx))
}

// Array returns a new array with the elements vs.
func (vm *VM) Array(vs ...Value) Value {
	if vm.unusable != nil {
		return Value{}
	}
	a := lib.XJS_NewArray(vm.tls, vm.ctx)
	for i, v := range vs {
		if isException(a) {
			break
		}
		if lib.XJS_DefinePropertyValueUint32(vm.tls, vm.ctx, a, lib.Tuint32_t(i), dup(v.in(vm)), lib.MJS_PROP_C_W_E) < 0 {
			vm.free(a)
			a = tagged(lib.EJS_TAG_EXCEPTION, 0)
		}
	}
	return vm.newValue(a)
}

// Global returns globalThis.
func (vm *VM) Global() Value {
	if vm.unusable != nil {
		return Value{}
	}
	return vm.newValue(lib.XJS_GetGlobalObject(vm.tls, vm.ctx))
}

// JSON parses text like JSON.parse.
func (vm *VM) JSON(text string) (v Value, err error) {
	if err := vm.canRun(); err != nil {
		return Value{}, err
	}
	defer vm.exitEngine(vm.enterEngine(), &err)
	var w lib.TJSValue
	vm.withCString(text, func(p uintptr, n lib.Tsize_t) {
		name := vm.tls.Alloc(8)
		defer vm.tls.Free(8)
		copy(memory(name, 8), "<JSON>\x00")
		w = lib.XJS_ParseJSON(vm.tls, vm.ctx, p, n, name)
	})
	return vm.result(w)
}

// Bytes returns a new Uint8Array with a copy of b, in an ArrayBuffer of exactly that size.
func (vm *VM) Bytes(b []byte) Value {
	if vm.unusable != nil {
		return Value{}
	}
	p := lib.Xjs_malloc(vm.tls, vm.ctx, lib.Tsize_t(max(len(b), 1)))
	if p == 0 {
		return vm.newValue(tagged(lib.EJS_TAG_EXCEPTION, 0))
	}
	copy(memory(p, len(b)), b)
	buffer := lib.XJS_NewArrayBuffer(vm.tls, vm.ctx, p, lib.Tsize_t(len(b)), pointer(freeBufferCallback), 0, 0)
	if isException(buffer) {
		lib.Xjs_free(vm.tls, vm.ctx, p)
		return vm.newValue(buffer)
	}
	n := 3 * int(valueSize)
	argv := vm.tls.Alloc(n)
	*slot(argv, 0), *slot(argv, 1), *slot(argv, 2) = buffer, tagged(lib.EJS_TAG_INT, 0), undefined()
	v := lib.XJS_NewTypedArray(vm.tls, vm.ctx, 3, argv, lib.EJS_TYPED_ARRAY_UINT8)
	vm.tls.Free(n)
	vm.free(buffer)
	return vm.newValue(v)
}

func freeBufferCallback(tls *libc.TLS, rt, _, p uintptr) { lib.Xjs_free_rt(tls, rt, p) }

// Kind is the type of a Value.
type Kind uint8

// The kinds of values. Functions and arrays are objects.
const (
	Undefined Kind = iota
	Null
	Bool
	Number
	BigInt
	String
	Symbol
	Object
)

func (v Value) Kind() Kind {
	switch tagOf(v.raw()) {
	case lib.EJS_TAG_NULL:
		return Null
	case lib.EJS_TAG_BOOL:
		return Bool
	case lib.EJS_TAG_INT, lib.EJS_TAG_FLOAT64:
		return Number
	case lib.EJS_TAG_BIG_INT, lib.EJS_TAG_SHORT_BIG_INT:
		return BigInt
	case lib.EJS_TAG_STRING, lib.EJS_TAG_STRING_ROPE:
		return String
	case lib.EJS_TAG_SYMBOL:
		return Symbol
	case lib.EJS_TAG_OBJECT:
		return Object
	}
	return Undefined
}

func (v Value) IsFunction() bool {
	return classOf(v.raw()) != 0 && lib.XJS_IsFunction(v.vm.tls, v.vm.ctx, v.v) != 0
}

// IsArray reports whether v is an array, and not a Proxy of one.
func (v Value) IsArray() bool { return classOf(v.raw()) == lib.EJS_CLASS_ARRAY }

// IsPromise reports whether v is a native promise.
func (v Value) IsPromise() bool { return classOf(v.raw()) == lib.EJS_CLASS_PROMISE }

// IsBytes reports whether v is an ArrayBuffer, a SharedArrayBuffer or a view of one.
func (v Value) IsBytes() bool {
	class := classOf(v.raw())
	return class >= lib.EJS_CLASS_ARRAY_BUFFER && class <= lib.EJS_CLASS_DATAVIEW
}

// Bool returns Boolean(v).
func (v Value) Bool() bool {
	w, vm := v.engineValue()
	return vm != nil && lib.XJS_ToBool(vm.tls, vm.ctx, w) > 0
}

// Float returns Number(v), or NaN for objects, symbols and bigints. It never runs a script.
func (v Value) Float() float64 {
	switch w := v.raw(); tagOf(w) {
	case lib.EJS_TAG_INT, lib.EJS_TAG_BOOL:
		return float64(intOf(w))
	case lib.EJS_TAG_FLOAT64:
		return floatOf(w)
	case lib.EJS_TAG_NULL:
		return 0
	case lib.EJS_TAG_STRING, lib.EJS_TAG_STRING_ROPE:
		out := v.vm.tls.Alloc(8)
		defer v.vm.tls.Free(8)
		if lib.XJS_ToFloat64(v.vm.tls, v.vm.ctx, out, w) == 0 {
			return *ptr[float64](out)
		}
		v.vm.clearException()
	}
	return math.NaN()
}

// Int returns v if it is an integer or bigint in the range of int64.
func (v Value) Int() (int64, bool) {
	switch w := v.raw(); tagOf(w) {
	case lib.EJS_TAG_INT:
		return int64(intOf(w)), true
	case lib.EJS_TAG_FLOAT64:
		f := floatOf(w)
		if f != math.Trunc(f) || f < -1<<63 || f >= 1<<63 {
			return 0, false
		}
		return int64(f), true
	case lib.EJS_TAG_BIG_INT, lib.EJS_TAG_SHORT_BIG_INT:
		return v.bigInt(w)
	}
	return 0, false
}

func (v Value) bigInt(w lib.TJSValue) (int64, bool) {
	vm := v.vm
	out := vm.tls.Alloc(8)
	defer vm.tls.Free(8)
	if lib.XJS_ToBigInt64(vm.tls, vm.ctx, out, w) != 0 {
		vm.clearException()
		return 0, false
	}
	n := *ptr[int64](out)
	back := lib.XJS_NewBigInt64(vm.tls, vm.ctx, n)
	same := lib.XJS_StrictEq(vm.tls, vm.ctx, back, w) != 0
	vm.free(back)
	return n, same
}

// Unicode returns the text of a string. It returns false if String would replace an unpaired surrogate, if memory
// is exhausted, and for other kinds of values.
func (v Value) Unicode() (string, bool) {
	if v.Kind() != String {
		return "", false
	}
	w, vm := v.engineValue()
	s, ok := vm.encodedString(w)
	return s, ok && utf8.ValidString(s)
}

// WTF8 returns a copy of a string in UTF-8, in which unpaired surrogates are encoded like characters.
func (v Value) WTF8() (text []byte, err error) {
	if v.Kind() != String {
		return nil, errors.New("js: the value is no string")
	}
	w, vm := v.engineValue()
	if !vm.withEncoded(w, func(b []byte) { text = bytes.Clone(b) }) {
		return nil, vm.memoryError()
	}
	return text, nil
}

// String returns String(v), or "[object]" if that throws. Unpaired surrogates become U+FFFD.
func (v Value) String() string {
	w, vm := v.engineValue()
	if vm == nil {
		return "undefined"
	}
	if tagOf(w) == lib.EJS_TAG_SYMBOL {
		d := vm.property(w, "description")
		defer vm.free(d)
		if tagOf(d) == lib.EJS_TAG_UNDEFINED {
			return "Symbol()"
		}
		s, _ := vm.goString(d)
		return "Symbol(" + s + ")"
	}
	if tagOf(w) != lib.EJS_TAG_OBJECT {
		s, _ := vm.goString(w)
		return s
	}
	if s, ok := vm.scriptString(w); ok {
		return s
	}
	return "[object]"
}

// scriptString is goString for objects, whose toString may be a script.
func (vm *VM) scriptString(w lib.TJSValue) (s string, ok bool) {
	var err error
	defer vm.exitEngine(vm.enterEngine(), &err)
	s, ok = vm.goString(w)
	return s, ok
}

// Bytes returns a copy of a buffer or view. It returns false for other values and detached buffers.
func (v Value) Bytes() ([]byte, bool) {
	b, ok := v.bytes()
	if !ok {
		return nil, false
	}
	return append(make([]byte, 0, len(b)), b...), true
}

// AppendBytes is like Bytes, but appends to dst.
func (v Value) AppendBytes(dst []byte) ([]byte, bool) {
	b, ok := v.bytes()
	return append(dst, b...), ok
}

// View is like Bytes, but returns the memory itself, or nil. Only a function of [VM.Func] may use it, until
// it returns or runs a script.
func (v Value) View() []byte {
	b, _ := v.bytes()
	return b
}

// bytes returns the engine's memory, which is valid until the engine is used again.
func (v Value) bytes() ([]byte, bool) {
	w := v.raw()
	class := classOf(w)
	if class < lib.EJS_CLASS_ARRAY_BUFFER || class > lib.EJS_CLASS_DATAVIEW {
		return nil, false
	}
	p := classData(pointerOf(w))
	if p == 0 {
		return nil, false
	}
	if class <= lib.EJS_CLASS_SHARED_ARRAY_BUFFER {
		b := ptr[lib.TJSArrayBuffer](p)
		return memory(b.Fdata, int(b.Fbyte_length)), b.Fdetached == 0
	}
	view := ptr[lib.TJSTypedArray](p)
	b := ptr[lib.TJSArrayBuffer](classData(view.Fbuffer))
	first, n, all := int(view.Foffset), int(view.Flength), int(b.Fbyte_length)
	if view.Ftrack_rab != 0 {
		n = max(all-first, 0) &^ (elementSizes[class-lib.EJS_CLASS_UINT8C_ARRAY] - 1)
	}
	if b.Fdetached != 0 || first+n > all {
		return nil, false
	}
	return memory(b.Fdata+uintptr(first), n), true
}

// elementSizes are the element sizes of the typed arrays, in the order of the engine's classes from
// Uint8ClampedArray on.
var elementSizes = [...]int{1, 1, 1, 2, 2, 4, 4, 8, 8, 2, 4, 8, 1}

// Equal returns v === w.
func (v Value) Equal(w Value) bool {
	vm := v.vm
	if vm == nil {
		vm = w.vm
	}
	if vm == nil || vm.unusable != nil {
		return true
	}
	return lib.XJS_StrictEq(vm.tls, vm.ctx, v.in(vm), w.in(vm)) != 0
}

// Get returns v[key]. It may run a getter.
func (v Value) Get(key string) (x Value, err error) {
	w, vm := v.engineValue()
	if vm == nil {
		return Value{}, v.noVMError()
	}
	defer vm.exitEngine(vm.enterEngine(), &err)
	return vm.result(vm.property(w, key))
}

func (v Value) noVMError() error {
	if v.vm != nil {
		return v.vm.unusable
	}
	return errors.New("js: undefined has no properties and is no function")
}

// Set executes v[key] = x in strict mode. It may run a setter.
func (v Value) Set(key string, x Value) (err error) {
	w, vm := v.engineValue()
	if vm == nil {
		return v.noVMError()
	}
	y := x.in(vm)
	defer vm.exitEngine(vm.enterEngine(), &err)
	a, kept := vm.atom(key)
	if a == 0 {
		return vm.takeException()
	}
	defer vm.freeAtom(a, kept)
	if lib.XJS_SetPropertyInternal(vm.tls, vm.ctx, w, a, dup(y), w, lib.MJS_PROP_THROW) < 0 {
		return vm.takeException()
	}
	return nil
}

// Call calls the function v. It does not run microtasks; see [VM.Jobs].
func (v Value) Call(this Value, args ...Value) (r Value, err error) {
	w, vm := v.engineValue()
	if vm == nil {
		return Value{}, v.noVMError()
	}
	if err := vm.canRun(); err != nil {
		return Value{}, err
	}
	n := (len(args) + 1) * int(valueSize)
	argv := vm.tls.Alloc(n)
	defer vm.tls.Free(n)
	for i, a := range args {
		*slot(argv, i) = a.in(vm)
	}
	self := this.in(vm)
	defer vm.exitEngine(vm.enterEngine(), &err)
	return vm.result(lib.XJS_Call(vm.tls, vm.ctx, w, self, int32(len(args)), argv))
}

// withCString calls f with a copy of s in C memory, followed by a NUL byte.
func (vm *VM) withCString(s string, f func(p uintptr, n lib.Tsize_t)) {
	n := len(s) + 1
	var p uintptr
	if n <= 1024 {
		p = vm.tls.Alloc(n)
		defer vm.tls.Free(n)
	} else {
		if p = libc.Xmalloc(vm.tls, libc.Tsize_t(n)); p == 0 {
			panic("js: the system has no memory")
		}
		defer libc.Xfree(vm.tls, p)
	}
	b := memory(p, n)
	copy(b, s)
	b[len(s)] = 0
	f(p, lib.Tsize_t(len(s)))
}

// newString creates an engine string, which the caller must free. Each invalid byte becomes U+FFFD.
func (vm *VM) newString(s string) lib.TJSValue {
	if !utf8.ValidString(s) {
		s = string([]rune(s))
	}
	return vm.uncheckedString(s)
}

func (vm *VM) uncheckedString(s string) (v lib.TJSValue) {
	vm.withCString(s, func(p uintptr, n lib.Tsize_t) { v = lib.XJS_NewStringLen(vm.tls, vm.ctx, p, n) })
	return v
}

// goString returns String(v), or false if that throws or memory is exhausted. Unpaired surrogates
// become U+FFFD.
func (vm *VM) goString(v lib.TJSValue) (string, bool) {
	s, ok := vm.encodedString(v)
	if !utf8.ValidString(s) {
		s = replaceSurrogates(s)
	}
	return s, ok
}

// encodedString is goString, but encodes unpaired surrogates like characters, which is not valid UTF-8.
func (vm *VM) encodedString(v lib.TJSValue) (s string, ok bool) {
	ok = vm.withEncoded(v, func(b []byte) { s = string(b) })
	return s, ok
}

// withEncoded calls f with the text of encodedString, in the engine's memory.
func (vm *VM) withEncoded(v lib.TJSValue, f func([]byte)) bool {
	n := vm.tls.Alloc(16)
	defer vm.tls.Free(16)
	p := lib.XJS_ToCStringLen2(vm.tls, vm.ctx, n, v, 0)
	if p == 0 {
		vm.clearException()
		return false
	}
	f(memory(p, int(*ptr[lib.Tsize_t](n))))
	lib.XJS_FreeCString(vm.tls, vm.ctx, p)
	return true
}

// replaceSurrogates replaces each encoded surrogate (three bytes) by U+FFFD.
func replaceSurrogates(s string) string {
	var b strings.Builder
	b.Grow(len(s))
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && n == 1 && len(s) >= 3 {
			n = 3
		}
		b.WriteRune(r)
		s = s[n:]
	}
	return b.String()
}

const (
	maxAtoms   = 512 // property names that a VM keeps
	maxAtomLen = 64  // in bytes
)

// atom returns the engine's identifier for a property name, which the caller must pass to freeAtom.
func (vm *VM) atom(key string) (a lib.TJSAtom, kept bool) {
	if a, ok := vm.atoms[key]; ok {
		return a, true
	}
	vm.withCString(key, func(p uintptr, n lib.Tsize_t) { a = lib.XJS_NewAtomLen(vm.tls, vm.ctx, p, n) })
	if a == 0 || len(key) > maxAtomLen || len(vm.atoms) >= maxAtoms {
		return a, false
	}
	vm.atoms[strings.Clone(key)] = a
	return a, true
}

func (vm *VM) freeAtom(a lib.TJSAtom, kept bool) {
	if !kept {
		lib.XJS_FreeAtom(vm.tls, vm.ctx, a)
	}
}

// property returns obj[key], which the caller must free.
func (vm *VM) property(obj lib.TJSValue, key string) lib.TJSValue {
	a, kept := vm.atom(key)
	if a == 0 {
		return tagged(lib.EJS_TAG_EXCEPTION, 0)
	}
	v := lib.XJS_GetPropertyInternal(vm.tls, vm.ctx, obj, a, obj, 0)
	vm.freeAtom(a, kept)
	return v
}
