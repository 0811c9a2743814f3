package js

import lib "modernc.org/libquickjs"

// A Shape keeps the last object that it has created, its spare. If nothing else refers to the spare
// when the next object is needed, and no script has changed it, the Shape gives it the new content.
// It looks like a new object to scripts; only the values of its properties are freed later.
//
// A short handler that copies its message then takes 1.2 µs instead of 2.1 µs (BenchmarkWithinVM in package
// script). One that keeps these objects takes as long as without spares.

// maxSpareBytes limits the memory that a spare Uint8Array withholds from scripts.
const maxSpareBytes = 4 << 10

// A spare is an object and the state in which it was created. The zero spare has no object.
type spare struct {
	value          lib.TJSValue
	object, buffer objectState // buffer only for a Uint8Array
}

// An objectState changes with every modification of an object, except of the values of its properties.
type objectState struct {
	shape uintptr
	flags uint8
}

func stateOf(object uintptr) objectState { return objectState{shapeOf(object), flagsOf(object)} }

// setSpare replaces the spare by v, a new object or undefined, and returns v.
func (s *Shape) setSpare(v Value) Value {
	s.vm.free(s.spare.value)
	w := dup(v.raw())
	s.spare = spare{value: w}
	if classOf(w) != 0 {
		s.spare.object = stateOf(pointerOf(w))
	}
	if classOf(w) == lib.EJS_CLASS_UINT8_ARRAY {
		view, _ := viewOf(pointerOf(w))
		s.spare.buffer = stateOf(view.Fbuffer)
	}
	return v
}

// dropUsedSpares releases the spares that a script has kept or changed, so that they and what was
// attached to them can be freed.
func (vm *VM) dropUsedSpares() {
	for _, s := range vm.shapes {
		if !s.spare.isReusable() {
			s.setSpare(Value{})
		}
	}
}

func (s *spare) isReusable() bool {
	class := classOf(s.value)
	if class == 0 || !isUnused(pointerOf(s.value), s.object) {
		return false
	}
	if class != lib.EJS_CLASS_UINT8_ARRAY {
		return true
	}
	view, buffer := viewOf(pointerOf(s.value))
	return buffer.Fdetached == 0 && isUnused(view.Fbuffer, s.buffer)
}

// isUnused reports whether an object has one reference, no weak ones and its first state. The engine does
// not modify or free that shape, because keepShapes or VM.Shape has kept another object with it.
func isUnused(object uintptr, first objectState) bool {
	return *refs(object) == 1 && ptr[lib.TJSObject](object).Fweakref_count == 0 && stateOf(object) == first
}

// reuseObject returns the spare with these property values, or false if it cannot be reused.
func (s *Shape) reuseObject(values []Value) (Value, bool) {
	if classOf(s.spare.value) != lib.EJS_CLASS_OBJECT || !s.spare.isReusable() {
		return Value{}, false
	}
	properties := ptr[lib.TJSObject](pointerOf(s.spare.value)).Fprop
	for i, x := range values {
		p := slot(properties, i)
		old := *p
		*p = dup(x.in(s.vm))
		s.vm.free(old)
	}
	return s.vm.own(dup(s.spare.value)), true
}

// reuseBytes returns the spare with a copy of b, or false if it cannot be reused.
func (s *Shape) reuseBytes(b []byte) (Value, bool) {
	if classOf(s.spare.value) != lib.EJS_CLASS_UINT8_ARRAY || !s.spare.isReusable() {
		return Value{}, false
	}
	array := typedArrayOf(pointerOf(s.spare.value))
	if n := len(b); n != int(array.length) {
		data := lib.Xjs_realloc_rt(s.vm.tls, s.vm.rt, array.data, lib.Tsize_t(max(n, 1)))
		if data == 0 {
			return Value{}, false
		}
		view, buffer := viewOf(pointerOf(s.spare.value))
		array.data, buffer.Fdata = data, data
		array.length, view.Flength, buffer.Fbyte_length = uint32(n), uint32(n), int32(n)
	}
	copy(memory(array.data, len(b)), b)
	return s.vm.own(dup(s.spare.value)), true
}
