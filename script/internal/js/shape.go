package js

import (
	"slices"

	lib "modernc.org/libquickjs"
)

// keepShapes keeps one object of each kind that every call creates. A shape, the engine's
// description of objects with the same properties, is deleted with the last of them. Creating the
// shapes again would take a fifth of the time of a call.
func (vm *VM) keepShapes() error {
	n := 2 * int(valueSize)
	settle := vm.tls.Alloc(n)
	defer vm.tls.Free(n)
	// Values outside of any scope live until Close.
	if promise := vm.newValue(lib.XJS_NewPromiseCapability(vm.tls, vm.ctx, settle)); promise.IsPromise() {
		vm.own(*slot(settle, 0))
		vm.own(*slot(settle, 1))
	}
	vm.Bytes([]byte{0})
	function := func() Value {
		return vm.newValue(lib.XJS_NewObjectProto(vm.tls, vm.ctx, ptr[lib.TJSContext](vm.ctx).Ffunction_proto))
	}
	function()      // a new function has no properties,
	f := function() // then it gets a length, and then a name
	if vm.makeFailed {
		return ErrMemory
	}
	if lib.XJS_DefinePropertyValue(vm.tls, vm.ctx, f.raw(), lib.EJS_ATOM_length, vm.Int(0).raw(), lib.MJS_PROP_CONFIGURABLE) < 0 {
		return vm.takeException()
	}
	return nil
}

// A Shape creates objects with the same prototype and properties, and accesses these properties by
// their position. This is faster than Object, Get and Set.
type Shape struct {
	vm    *VM
	proto lib.TJSValue
	keys  []string
	shape uintptr // of the engine
}

// Shape returns a Shape for objects with this prototype and these properties. It exists until
// Close, so create it only once.
func (vm *VM) Shape(proto Value, keys ...string) (*Shape, error) {
	if vm.unusable != nil {
		return nil, vm.unusable
	}
	s := &Shape{vm: vm, proto: dup(proto.in(vm)), keys: slices.Clone(keys)}
	// Both objects are never freed, so that their shapes always exist.
	bare := lib.XJS_NewObjectProto(vm.tls, vm.ctx, s.proto)
	full := lib.XJS_NewObjectProto(vm.tls, vm.ctx, s.proto)
	if isException(bare) || isException(full) {
		return nil, vm.takeException()
	}
	for _, key := range keys {
		a, kept := vm.atom(key)
		if a == 0 || lib.XJS_DefinePropertyValue(vm.tls, vm.ctx, full, a, undefined(), lib.MJS_PROP_C_W_E) < 0 {
			return nil, vm.takeException()
		}
		vm.freeAtom(a, kept)
	}
	s.shape = ptr[lib.TJSObject](pointerOf(full)).Fshape
	return s, nil
}

// Object returns a new object. It needs one value for each property.
func (s *Shape) Object(values ...Value) Value {
	if s.vm.unusable != nil {
		return Value{}
	}
	return s.apply(s.vm.newValue(lib.XJS_NewObjectProto(s.vm.tls, s.vm.ctx, s.proto)), values)
}

// Bytes is VM.Bytes for a subclass of Uint8Array. The Shape must have no properties.
func (s *Shape) Bytes(b []byte) Value { return s.apply(s.vm.Bytes(b), nil) }

// CopyOf is Bytes for the content of v. It returns false unless v is a Uint8Array that is not detached.
func (s *Shape) CopyOf(v Value) (Value, bool) {
	b, ok := v.bytes()
	if !ok || classOf(v.raw()) != lib.EJS_CLASS_UINT8_ARRAY {
		return Value{}, false
	}
	return s.Bytes(b), true // an allocation neither moves nor frees the memory of v
}

// apply gives a new object the prototype and the properties. The engine takes five times as long to
// add them one by one, with the same result: a larger array of property values and another shape.
func (s *Shape) apply(v Value, values []Value) Value {
	if len(values) != len(s.keys) {
		panic("js: not as many values as the Shape has keys")
	}
	if v.Kind() != Object { // there was no memory for it
		return v
	}
	vm, o := s.vm, ptr[lib.TJSObject](pointerOf(v.raw()))
	if size := ptr[lib.TJSShape](s.shape).Fprop_size; size > ptr[lib.TJSShape](o.Fshape).Fprop_size {
		properties := lib.Xjs_realloc(vm.tls, vm.ctx, o.Fprop, lib.Tsize_t(size)*lib.Tsize_t(valueSize))
		if properties == 0 {
			return vm.newValue(tagged(lib.EJS_TAG_EXCEPTION, 0))
		}
		o.Fprop = properties
	}
	for i, x := range values {
		*slot(o.Fprop, i) = dup(x.in(vm))
	}
	*refs(o.Fshape)-- // VM.Shape or keepShapes has kept an object with it, so it is never deleted here
	*refs(s.shape)++
	o.Fshape = s.shape
	return v
}

// Get returns property i of v, which may be any value.
func (s *Shape) Get(v Value, i int) (Value, error) {
	if p := s.property(v, i); p != nil {
		return s.vm.own(dup(*p)), nil
	}
	return v.Get(s.keys[i])
}

// Set changes property i of v, which may be any value.
func (s *Shape) Set(v Value, i int, x Value) error {
	p := s.property(v, i)
	if p == nil {
		return v.Set(s.keys[i], x)
	}
	old := *p
	*p = dup(x.in(s.vm))
	s.vm.own(old)
	return nil
}

// property returns where v stores property i, or nil if v has another shape. The engine replaces
// the shape of an object whose properties are added, deleted or redefined.
func (s *Shape) property(v Value, i int) *lib.TJSValue {
	w := v.in(s.vm)
	if classOf(w) != lib.EJS_CLASS_OBJECT || i < 0 || i >= len(s.keys) {
		return nil
	}
	if o := ptr[lib.TJSObject](pointerOf(w)); o.Fshape == s.shape {
		return slot(o.Fprop, i)
	}
	return nil
}
