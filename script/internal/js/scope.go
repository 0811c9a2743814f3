package js

import (
	"errors"
	"slices"

	lib "modernc.org/libquickjs"
)

// A scope is the part of VM.owned that is freed together. Values also store its serial number,
// which reveals their use after the scope.
type scope struct {
	serial uint32
	start  int
}

// Do runs f in a new scope: the values that are created or returned in it are valid until Do
// returns. Scopes can be nested, and Go functions that scripts call have their own. Values outside
// of any scope are valid until Close.
//
// If f returns an *Error, the thrown value remains valid in the outer scope.
func (vm *VM) Do(f func() error) error {
	if vm.unusable != nil {
		return vm.unusable
	}
	vm.openScope()
	defer vm.closeScope()
	err := f()
	if err != nil && len(vm.scopes) > 2 {
		vm.promote(err)
	}
	return err
}

// promote moves an *Error's value from the current scope to the outer one.
func (vm *VM) promote(err error) {
	var e *Error
	if vm.unusable != nil || !errors.As(err, &e) || e.value.vm != vm || !counted(e.value.v) || !e.value.live() {
		return
	}
	last := len(vm.scopes) - 1
	if int(e.value.depth) != last {
		return
	}
	vm.owned = slices.Insert(vm.owned, vm.scopes[last].start, dup(e.value.v))
	vm.scopes[last].start++
	e.value.depth--
	e.value.serial = vm.scopes[last-1].serial
}

var errClosed = errors.New("js: VM closed")

func (vm *VM) openScope() {
	vm.serial++
	vm.scopes = append(vm.scopes, scope{serial: vm.serial, start: len(vm.owned)})
}

func (vm *VM) closeScope() {
	last := len(vm.scopes) - 1
	start := vm.scopes[last].start
	vm.scopes = vm.scopes[:last]
	for i := len(vm.owned) - 1; i >= start && vm.unusable == nil; i-- {
		vm.free(vm.owned[i])
	}
	vm.owned = vm.owned[:start]
	if last > 1 || vm.unusable != nil {
		return
	}
	vm.makeFailed = false
	if vm.allocations > 1000 {
		vm.pinBlocks()
	}
	vm.renewGCThreshold()
}

// A Value is a JavaScript value. Using an object, string or symbol after the end of the scope in
// which it was created panics; see [Value.Keep]. The zero Value is undefined.
type Value struct {
	vm     *VM
	v      lib.TJSValue
	serial uint32
	depth  uint32
}

// borrowed returns a Value that the current scope does not free.
func (vm *VM) borrowed(v lib.TJSValue) Value {
	depth := len(vm.scopes) - 1
	return Value{vm: vm, v: v, serial: vm.scopes[depth].serial, depth: uint32(depth)}
}

// own returns a Value that the current scope frees.
func (vm *VM) own(v lib.TJSValue) Value {
	if counted(v) {
		vm.owned = append(vm.owned, v)
	}
	return vm.borrowed(v)
}

// newValue is own for operations that fail only for lack of memory. It then returns undefined, and
// scripts do not run until the scope ends, because they would use a wrong value.
func (vm *VM) newValue(v lib.TJSValue) Value {
	if isException(v) {
		vm.clearException()
		vm.makeFailed, vm.exhausted = true, true
		return vm.Undefined()
	}
	return vm.own(v)
}

// result is own for operations that may throw.
func (vm *VM) result(v lib.TJSValue) (Value, error) {
	if isException(v) {
		return Value{}, vm.takeException()
	}
	return vm.own(v), nil
}

func (v Value) live() bool {
	return int(v.depth) < len(v.vm.scopes) && v.vm.scopes[v.depth].serial == v.serial
}

// engineValue returns the engine's value, which still belongs to its scope, and its VM, or
// undefined and nil if the VM is not usable.
func (v Value) engineValue() (lib.TJSValue, *VM) {
	if v.vm == nil || v.vm.unusable != nil {
		return undefined(), nil
	}
	return v.raw(), v.vm
}

// raw returns the engine's value, which still belongs to its scope.
func (v Value) raw() lib.TJSValue {
	if v.vm == nil || v.vm.unusable != nil {
		return undefined()
	}
	if counted(v.v) && !v.live() {
		panic("js: value used after its scope")
	}
	return v.v
}

// in is raw for a value that is passed to vm.
func (v Value) in(vm *VM) lib.TJSValue {
	if v.vm != nil && v.vm != vm && counted(v.v) {
		panic("js: value of another VM")
	}
	return v.raw()
}

// A Ref keeps a value beyond its scope.
type Ref struct {
	vm    *VM
	index int
}

// Keep returns a Ref. The caller must free it.
func (v Value) Keep() *Ref {
	vm := v.vm
	if vm == nil || vm.unusable != nil {
		return &Ref{index: -1}
	}
	x := dup(v.raw())
	if n := len(vm.freeRefs); n > 0 {
		i := vm.freeRefs[n-1]
		vm.freeRefs = vm.freeRefs[:n-1]
		vm.kept[i] = x
		return &Ref{vm, i}
	}
	vm.kept = append(vm.kept, x)
	return &Ref{vm, len(vm.kept) - 1}
}

// KeepProperties is Keep for several properties of v.
func (v Value) KeepProperties(refs map[string]**Ref) error {
	for name, ref := range refs {
		x, err := v.Get(name)
		if err != nil {
			return err
		}
		*ref = x.Keep()
	}
	return nil
}

// Value returns the value in the current scope, or undefined if the VM is closed or unusable. It
// panics after Free.
func (r *Ref) Value() Value {
	if r.vm == nil && r.index == -1 {
		return Value{}
	}
	if r.vm == nil {
		panic("js: Ref used after Free")
	}
	if r.vm.unusable != nil {
		return Value{vm: r.vm, v: undefined()}
	}
	return r.vm.own(dup(r.vm.kept[r.index]))
}

// Call calls the function with this = undefined.
func (r *Ref) Call(args ...Value) (Value, error) { return r.Value().Call(Value{}, args...) }

// Free releases the value. It may be called more than once, and after Close.
func (r *Ref) Free() {
	if vm := r.vm; vm != nil && vm.unusable == nil {
		x := vm.kept[r.index]
		vm.kept[r.index] = undefined()
		vm.freeRefs = append(vm.freeRefs, r.index)
		vm.free(x)
	}
	r.vm, r.index = nil, -2
}
