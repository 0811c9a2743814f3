package js

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	lib "modernc.org/libquickjs"
)

// A maker creates its first and then its second object, of which describe returns the content.
type maker struct {
	name          string
	make          func(second bool) Value
	first, second string
}

const describe = `globalThis.describe = (o) => {
  const own = (x) => [Object.isExtensible(x), x.constructor.name, JSON.stringify(Object.getOwnPropertyDescriptors(x))];
  return String(ArrayBuffer.isView(o) ? [own(o), own(o.buffer), o.length, o.byteLength, new Uint8Array(o.buffer)] : own(o));
};
globalThis.Stamp = class extends (function (o) { return o }) { #p; static has(o) { return #p in o } }`

func makers(t *testing.T, vm *VM) []maker {
	t.Helper()
	if _, err := vm.Script("describe.js", describe); err != nil {
		t.Fatal(err)
	}
	objects, err := vm.Shape(eval(t, vm, "(class Reply {}).prototype"), "a", "b")
	buffers, err2 := vm.Shape(eval(t, vm, "(class Buffer extends Uint8Array {}).prototype"))
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	texts := map[bool]string{false: "abc", true: "de"}
	all := []maker{
		{name: "Object", make: func(second bool) Value { return objects.Object(vm.Bool(second), vm.String(texts[second])) }},
		{name: "Shape.Bytes", make: func(second bool) Value { return buffers.Bytes([]byte(texts[second])) }},
		{name: "VM.Bytes", make: func(second bool) Value { return vm.Bytes([]byte(texts[second])) }},
	}
	for i, m := range all { // no spare is reused here, because the values are never freed
		all[i].first, all[i].second = apply(t, vm, "describe(o)", m.make(false)), apply(t, vm, "describe(o)", m.make(true))
	}
	return all
}

// apply returns the value of an expression with the variable o.
func apply(t *testing.T, vm *VM, src string, o Value) string {
	t.Helper()
	v, err := eval(t, vm, "(o) => "+src).Call(Value{}, o)
	if err != nil {
		t.Fatalf("%s: %v", src, err)
	}
	return v.String()
}

// use passes a new object to an expression in a scope of its own, and returns its value.
func use(t *testing.T, vm *VM, src string, create func() Value) (result string) {
	t.Helper()
	if err := vm.Do(func() error { result = apply(t, vm, src, create()); return nil }); err != nil {
		t.Fatal(err)
	}
	return result
}

// Whatever a script has done with an object, the next one looks new, and the first keeps its content.
func TestReuse_IsInvisible(t *testing.T) {
	for _, test := range []struct {
		first string // gets the first object, as o
		after string // gets the second object, and must be true
	}{
		{`o[0] = o.length && 9`, `true`},
		{`"a" in o && (o.a = {}, o.b = 1)`, `true`},
		{`(globalThis.kept = o, globalThis.was = describe(o))`, `o !== kept && describe(kept) === was`},
		{`globalThis.kept = o.buffer`, `!kept || kept !== o.buffer && String(new Uint8Array(kept)) === "97,98,99"`},
		{`globalThis.kept = o.subarray?.(1)`, `!kept || String(kept) === "98,99"`},
		{`globalThis.kept = o.buffer?.transfer()`, `!kept || String(new Uint8Array(kept)) === "97,98,99"`},
		{`globalThis.kept = new WeakSet([o])`, `!kept.has(o)`},
		{`globalThis.kept = new WeakSet([o.buffer ?? o])`, `!kept.has(o.buffer ?? o)`},
		{`globalThis.kept = new WeakRef(o)`, `kept.deref() !== o`},
		{`new Stamp(o)`, `!Stamp.has(o)`},
		{`o.self = o`, `true`},
		{`o.p = 1`, `true`},
		{`(o.buffer ?? o).p = 1`, `true`},
		{`delete o.a`, `true`},
		{`Object.defineProperty(o, "a", {get() {}})`, `true`},
		{`Object.preventExtensions(o)`, `true`},
		{`Object.preventExtensions(o.buffer ?? o)`, `true`},
		{`!Object.setPrototypeOf(o, {})`, `true`},
		{`!Object.setPrototypeOf(o.buffer ?? o, {})`, `true`},
	} {
		vm := newVM(t, Limits{})
		for _, m := range makers(t, vm) {
			both := func() error {
				use(t, vm, "void ("+test.first+")", func() Value { return m.make(false) })
				got := use(t, vm, "describe(o) + ("+test.after+")", func() Value { return m.make(true) })
				if want := m.second + "true"; got != want {
					t.Errorf("%s after %s:\n got %s\nwant %s", m.name, test.first, got, want)
				}
				return nil
			}
			if err := errors.Join(both(), vm.Do(both)); err != nil { // with and without dropUsedSpares in between
				t.Fatal(err)
			}
		}
		vm.Close() // 32-bit machines have addresses for only a few
	}
}

// An object that is only read is used again, which needs no memory.
func TestReuse_NeedsNoObject(t *testing.T) {
	vm := newVM(t, Limits{})
	for _, m := range makers(t, vm) {
		var first uintptr
		use(t, vm, "describe(o)", func() Value {
			v := m.make(false)
			first = pointerOf(v.raw())
			return v
		})
		got := use(t, vm, "describe(o)", func() Value {
			vm.Object() // would take the address if the first object had been freed
			v := m.make(false)
			if pointerOf(v.raw()) != first {
				t.Errorf("%s has created another object", m.name)
			}
			return v
		})
		if got != m.first {
			t.Errorf("%s = %s, want %s", m.name, got, m.first)
		}
	}
}

func TestReuse_AnyLength(t *testing.T) {
	vm := newVM(t, Limits{})
	views := eval(t, vm, "(o) => Uint8Array.of(...o, ...new Uint8Array(o.buffer), ...o.slice(), o.byteLength, o[o.length] ?? 1)")
	random := rand.NewChaCha8([32]byte{})
	before := vm.Memory()
	for range 2000 {
		b := make([]byte, random.Uint64()%(2*maxSpareBytes)>>(random.Uint64()%14))
		random.Read(b)
		err := vm.Do(func() error {
			array := vm.Bytes(b)
			out, err := views.Call(Value{}, array)
			inGo, _ := array.Bytes()
			inScript, _ := out.Bytes()
			if !bytes.Equal(inGo, b) || !bytes.Equal(inScript, append(bytes.Repeat(b, 3), byte(len(b)), 1)) {
				return errors.Join(err, errors.New("wrong content"))
			}
			return nil
		})
		if err != nil {
			t.Fatalf("%d bytes: %v", len(b), err)
		}
	}
	if n := vm.Memory() - before; n > 128<<10 {
		t.Errorf("the VM grew by %d bytes", n)
	}
}

// A spare keeps neither a large array nor what a script has attached to it.
func TestReuse_KeepsLittleMemory(t *testing.T) {
	vm := newVM(t, Limits{})
	all := append(makers(t, vm), maker{name: "large", make: func(bool) Value { return vm.Bytes(make([]byte, 1<<20)) }})
	for _, m := range all {
		before := vm.Memory()
		use(t, vm, "o.length > 1000 || void (o.big = new Uint8Array(1 << 20))", func() Value { return m.make(false) })
		if n := vm.Memory() - before; n > 128<<10 {
			t.Errorf("%s: the VM keeps %d bytes", m.name, n)
		}
	}
}

func TestReuse_FreesOldValues(t *testing.T) {
	vm := newVM(t, Limits{})
	objects := makers(t, vm)[0]
	before := vm.Memory()
	for range 20_000 {
		if err := vm.Do(func() error { objects.make(false); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if n := vm.Memory() - before; n > 128<<10 {
		t.Errorf("the VM grew by %d bytes", n)
	}
}

func TestReuse_NoMemoryToGrow(t *testing.T) {
	vm := newVM(t, Limits{})
	use(t, vm, "o", func() Value { return vm.Bytes([]byte{1}) })
	lib.XJS_SetMemoryLimit(vm.tls, vm.rt, lib.Tsize_t(vm.Memory()))
	err := vm.Do(func() error {
		vm.Bytes(make([]byte, maxSpareBytes))
		return vm.canRun()
	})
	if !errors.Is(err, ErrMemory) {
		t.Errorf("after Bytes without memory: %v, want %v", err, ErrMemory)
	}
	lib.XJS_SetMemoryLimit(vm.tls, vm.rt, noLimit)
	if got := use(t, vm, "o", func() Value { return vm.Bytes([]byte{2, 3}) }); got != "2,3" {
		t.Errorf("afterwards: Bytes = %s, want 2,3", got)
	}
}
