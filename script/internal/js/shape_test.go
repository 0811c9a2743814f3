package js

import (
	"errors"
	"fmt"
	"testing"

	lib "modernc.org/libquickjs"
)

func TestShape(t *testing.T) {
	vm := newVM(t, Limits{})
	err := vm.Do(func() error {
		proto, err := vm.Script("p.js", "globalThis.P = {sum() { return this.a + this.b + this.c }}")
		if err != nil {
			return err
		}
		s, err := vm.Shape(proto, "a", "b", "c")
		if err != nil {
			return err
		}
		for i, src := range []string{
			`JSON.stringify(o) + o.sum()`, `Object.getPrototypeOf(o) === P`, `o.d = 1; delete o.a; o.b = "x"; Object.keys(o).join()`,
			`JSON.stringify(o)`, `Object.setPrototypeOf(o, null); Object.freeze(o); o.toString`, `o.sum()`,
		} {
			vm.Global().Set("o", s.Object(vm.Int(1), vm.String("two"), vm.Number(2.5)))
			want := []string{`{"a":1,"b":"two","c":2.5}1two2.5`, "true", "b,c,d", `{"a":1,"b":"two","c":2.5}`, "undefined", "1two2.5"}[i]
			if got, err := vm.Script("o.js", src); err != nil || got.String() != want {
				t.Errorf("%s = %v, %v, want %s", src, got, err, want)
			}
			vm.Collect()
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// This also holds if there is not enough memory for the objects.
func TestShape_NoMemoryLeak(t *testing.T) {
	vm := newVM(t, Limits{})
	s, err := vm.Shape(vm.Object(), "a", "b", "c", "d", "e")
	if err != nil {
		t.Fatal(err)
	}
	one := func() error {
		return vm.Do(func() error {
			o := s.Object(vm.String("text"), vm.Object(), vm.Int(1), vm.Int(2), vm.Undefined())
			_, err := vm.Script("o.js", "1")
			return errors.Join(err, o.Set("f", vm.Int(3)))
		})
	}
	one()
	before := vm.Memory()
	for range 10_000 {
		if err := one(); err != nil {
			t.Fatal(err)
		}
	}
	if n := vm.Memory() - before; n > 64<<10 {
		t.Errorf("the VM grew by %d bytes", n)
	}
	lib.XJS_SetMemoryLimit(vm.tls, vm.rt, lib.Tsize_t(vm.Memory()))
	err = vm.Do(func() error {
		for range 100_000 {
			s.Object(vm.Int(1), vm.Int(2), vm.Int(3), vm.Int(4), vm.Int(5))
		}
		_, err := vm.Script("o.js", "1")
		return err
	})
	if !errors.Is(err, ErrMemory) {
		t.Errorf("Script without memory = %v, want %v", err, ErrMemory)
	}
	lib.XJS_SetMemoryLimit(vm.tls, vm.rt, noLimit)
	if err := one(); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// Get and Set do the same as a script, whatever the script has done to the object.
func TestShape_Properties(t *testing.T) {
	vm := newVM(t, Limits{})
	s, err := vm.Shape(vm.Object(), "a", "b")
	if err != nil {
		t.Fatal(err)
	}
	for change, want := range map[string]string{
		`o`:                    "old new",
		`o.b = "mine"; o`:      "mine new",
		`o.c = 1; o`:           "old new",
		`delete o.a; o`:        "old new",
		`delete o.b; o`:        "undefined new",
		`Object.freeze(o)`:     "old TypeError",
		`Object.create(o)`:     "old new",
		`new Proxy(o, {})`:     "old new",
		`({b: "first", a: 1})`: "first new",
		`Object.defineProperty(o, "b", {get: () => "getter", set() {}})`: "getter getter",
		`Object.defineProperty(o, "b", {writable: false})`:               "old TypeError",
		`null`: "TypeError TypeError",
	} {
		err := vm.Do(func() error {
			if err := vm.Global().Set("o", s.Object(vm.Int(1), vm.String("old"))); err != nil {
				return err
			}
			o, err := vm.Script("o.js", change)
			if err != nil {
				return err
			}
			before := valueOrName(s.Get(o, 1))
			err = s.Set(o, 1, vm.String("new"))
			after, _ := o.Get("b")
			if got := before + " " + valueOrName(after, err); got != want {
				return fmt.Errorf("before and after Set: %s, want %s", got, want)
			}
			return nil
		})
		if err != nil {
			t.Errorf("%s: %v", change, err)
		}
	}
}

func valueOrName(v Value, err error) string {
	if thrown := (*Error)(nil); errors.As(err, &thrown) {
		return thrown.Name
	}
	return v.String()
}

// Copies are independent of each other, and fail like other values when the memory is exhausted.
func TestShape_CopyOf(t *testing.T) {
	vm := newVM(t, Limits{Memory: 4 << 20})
	proto, err := vm.Script("p.js", "(globalThis.Sub = class extends Uint8Array {}).prototype")
	if err != nil {
		t.Fatal(err)
	}
	s, err := vm.Shape(proto)
	if err != nil {
		t.Fatal(err)
	}
	copyOf := vm.Func("copyOf", 1, func(_ Value, args []Value) (Value, error) {
		v, _ := s.CopyOf(args[0])
		return v, nil
	})
	if err := vm.Global().Set("copyOf", copyOf); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ src, want string }{
		{`var a = Uint8Array.of(1, 2, 3), b = copyOf(a.subarray(1)); a[1] = 9; [b instanceof Sub, b, b.buffer.byteLength]`, "true,2,3,2"},
		{`b = copyOf(a); b.p = b.q = b.r = b.s = 1; Object.setPrototypeOf(copyOf(a), null); Object.keys(copyOf(b))`, "0,1,2"},
		{`copyOf(new Uint8Array()).length`, "0"},
		{`[new Int8Array(1), new Uint16Array(1), new DataView(a.buffer), a.buffer, [1], "a"].some(copyOf)`, "false"},
		{`a.buffer.transfer(); copyOf(a)`, "undefined"},
		{`for (let i = 0; i < 100000; i++) copyOf(b).self = i; "freed"`, "freed"},
		{`try { for (let all = []; ; ) all.push(copyOf(new Uint8Array(1e5), all.push(copyOf(b)))) } catch (e) { e.message }`, "out of memory"},
	} {
		if got, err := vm.Script("o.js", test.src); err != nil || got.String() != test.want {
			t.Errorf("%s = %v, %v, want %s", test.src, got, err, test.want)
		}
		vm.Collect()
	}
}
