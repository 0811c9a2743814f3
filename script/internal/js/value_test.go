package js

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
)

func eval(t *testing.T, vm *VM, src string) Value {
	t.Helper()
	v, err := vm.Script("test.js", "("+src+")")
	if err != nil {
		t.Fatalf("%s: %v", src, err)
	}
	return v
}

func TestValue_Conversions(t *testing.T) {
	vm := newVM(t, Limits{})
	for _, tt := range []struct {
		src   string
		kind  Kind
		is    string // f: IsFunction, a: IsArray, p: IsPromise, b: IsBytes
		truth bool
		float float64
		whole string // empty if Int returns false
		text  string
	}{
		{"undefined", Undefined, "", false, math.NaN(), "", "undefined"},
		{"null", Null, "", false, 0, "", "null"},
		{"true", Bool, "", true, 1, "", "true"},
		{"0", Number, "", false, 0, "0", "0"},
		{"-0", Number, "", false, 0, "0", "0"},
		{"-7", Number, "", true, -7, "-7", "-7"},
		{"2**53", Number, "", true, 1 << 53, "9007199254740992", "9007199254740992"},
		{"2**63", Number, "", true, 1 << 63, "", "9223372036854776000"},
		{"1.5", Number, "", true, 1.5, "", "1.5"},
		{"NaN", Number, "", false, math.NaN(), "", "NaN"},
		{"Infinity", Number, "", true, math.Inf(1), "", "Infinity"},
		{"0n", BigInt, "", false, math.NaN(), "0", "0"},
		{"-(2n**63n)", BigInt, "", true, math.NaN(), "-9223372036854775808", "-9223372036854775808"},
		{"2n**63n", BigInt, "", true, math.NaN(), "", "9223372036854775808"},
		{"''", String, "", false, 0, "", ""},
		{"' 12 '", String, "", true, 12, "", " 12 "},
		{"'a' + 'é'.repeat(400) + '\\u{1f600}'", String, "", true, math.NaN(), "", "a" + string(bytes.Repeat([]byte("é"), 400)) + "😀"},
		{"Symbol.iterator", Symbol, "", true, math.NaN(), "", "Symbol(Symbol.iterator)"},
		{"{}", Object, "", true, math.NaN(), "", "[object Object]"},
		{"[1, [2]]", Object, "a", true, math.NaN(), "", "1,2"},
		{"() => 1", Object, "f", true, math.NaN(), "", "() => 1"},
		{"new Proxy(() => 1, {})", Object, "f", true, math.NaN(), "", "function () {\n    [native code]\n}"},
		{"new (class A extends TypeError {})('x')", Object, "", true, math.NaN(), "", "TypeError: x"},
		{"(async () => {})()", Object, "p", true, math.NaN(), "", "[object Promise]"},
		{"new ArrayBuffer(2)", Object, "b", true, math.NaN(), "", "[object ArrayBuffer]"},
		{"new DataView(new ArrayBuffer(2))", Object, "b", true, math.NaN(), "", "[object DataView]"},
		{"Object.create(null)", Object, "", true, math.NaN(), "", "[object]"},
	} {
		vm.Do(func() error {
			v := eval(t, vm, tt.src)
			is := ""
			for i, yes := range []bool{v.IsFunction(), v.IsArray(), v.IsPromise(), v.IsBytes()} {
				if yes {
					is += "fapb"[i : i+1]
				}
			}
			whole := ""
			if n, ok := v.Int(); ok {
				whole = fmt.Sprint(n)
			}
			float := v.Float()
			if v.Kind() != tt.kind || is != tt.is || v.Bool() != tt.truth || whole != tt.whole || v.String() != tt.text ||
				float != tt.float && !(math.IsNaN(float) && math.IsNaN(tt.float)) {
				t.Errorf("%s is %v %q %v %v %q %q", tt.src, v.Kind(), is, v.Bool(), float, whole, v.String())
			}
			return nil
		})
	}
	var zero Value
	if zero.Kind() != Undefined || zero.Bool() || zero.String() != "undefined" || zero.IsFunction() || !zero.Equal(Value{}) {
		t.Errorf("the zero Value is not undefined")
	}
}

func TestVM_NewValues(t *testing.T) {
	vm := newVM(t, Limits{})
	vm.Do(func() error {
		parsed, err := vm.JSON(`{"a": [1, "\u0000"]}`)
		if err != nil {
			t.Fatal(err)
		}
		for _, tt := range []struct {
			v    Value
			want string // condition for x
		}{
			{vm.Undefined(), "x === undefined"},
			{Value{}, "x === undefined"},
			{vm.Bool(true), "x === true"},
			{vm.Number(0), "x === 0"},
			{vm.Number(math.Copysign(0, -1)), "Object.is(x, -0)"},
			{vm.Number(1e300), "x === 1e300"},
			{vm.Number(math.NaN()), "x !== x"},
			{vm.Int(-5), "x === -5"},
			{vm.Int(math.MinInt32), "x === -(2**31)"},
			{vm.BigInt(math.MinInt64), "x === -(2n**63n)"},
			{vm.String("a\x00b€😀"), "x === 'a\\0b€😀'"},
			{vm.String("\xff\xfe"), "x === '\\ufffd\\ufffd'"},
			{vm.String(string(bytes.Repeat([]byte("x"), 5000))), "x === 'x'.repeat(5000)"},
			{vm.Object(), "Object.getPrototypeOf(x) === Object.prototype && Object.keys(x).length === 0"},
			{vm.Array(vm.Int(1), vm.String("2"), Value{}), "x.length === 3 && x[1] === '2' && 2 in x"},
			{vm.Bytes([]byte{1, 255}), "x instanceof Uint8Array && x.byteOffset === 0 && x.join() === '1,255' && x.buffer.byteLength === 2"},
			{vm.Global(), "x === globalThis"},
			{parsed, "x.a[0] === 1 && x.a[1] === '\\0'"},
			{vm.Error(errors.New("bad")), "x instanceof Error && x.message === 'bad' && !Object.keys(x).length"},
			{vm.Func("f", 2, nil), "typeof x === 'function' && x.name === 'f' && x.length === 2"},
		} {
			f := eval(t, vm, "x => "+tt.want)
			if got, err := f.Call(Value{}, tt.v); err != nil || !got.Bool() {
				t.Errorf("%s is %v, %v of %s", tt.want, got, err, tt.v)
			}
		}
		if _, err := vm.JSON("{"); err == nil {
			t.Errorf("JSON({) = nil error")
		}
		return nil
	})
}

func TestValue_Bytes(t *testing.T) {
	vm := newVM(t, Limits{})
	const buffer = "new Uint8Array([0, 1, 2, 3, 4, 5, 6, 7]).buffer"
	for _, tt := range []struct {
		src  string
		want []byte
		ok   bool
	}{
		{buffer, []byte{0, 1, 2, 3, 4, 5, 6, 7}, true},
		{"new Uint8Array(" + buffer + ", 2, 3)", []byte{2, 3, 4}, true},
		{"new Uint16Array(" + buffer + ", 2, 2)", []byte{2, 3, 4, 5}, true},
		{"new DataView(" + buffer + ", 7)", []byte{7}, true},
		{"new Uint8Array(0)", nil, true},
		{"new SharedArrayBuffer(2)", []byte{0, 0}, true},
		{"new Uint16Array(new ArrayBuffer(3, {maxByteLength: 8}))", []byte{0, 0}, true},
		{"(() => { const b = new ArrayBuffer(3, {maxByteLength: 8}), v = new Uint8Array(b); b.resize(5); return v })()", make([]byte, 5), true},
		{"(() => { const b = new ArrayBuffer(3, {maxByteLength: 8}), v = new Uint8Array(b, 1, 2); b.resize(2); return v })()", nil, false},
		{"(() => { const b = new ArrayBuffer(3), v = new Uint8Array(b); b.transfer(); return v })()", nil, false},
		{"(() => { const b = new ArrayBuffer(3); b.transfer(); return b })()", nil, false},
		{"[1]", nil, false},
		{"'x'", nil, false},
		{"new Proxy(new Uint8Array(1), {})", nil, false},
	} {
		vm.Do(func() error {
			v := eval(t, vm, tt.src)
			if got, ok := v.Bytes(); ok != tt.ok || !bytes.Equal(got, tt.want) {
				t.Errorf("Bytes(%s) = %v, %v, want %v, %v", tt.src, got, ok, tt.want, tt.ok)
			}
			if got, ok := v.AppendBytes([]byte("+")); ok != tt.ok || !bytes.Equal(got, append([]byte("+"), tt.want...)) {
				t.Errorf("AppendBytes(%s) = %v, %v", tt.src, got, ok)
			}
			return nil
		})
	}
}

func TestValue_Objects(t *testing.T) {
	vm := newVM(t, Limits{})
	vm.Do(func() error {
		o := eval(t, vm, "{b: 1, a: [10, 20], get g() { throw new RangeError('g') }, set g(v) { throw v }, [Symbol('s')]: 1, 7: 0}")
		a, _ := o.Get("a")
		if _, err := o.Get("g"); err == nil || err.Error() != "RangeError: g" {
			t.Errorf("Get(g) = %v", err)
		}
		if err := o.Set("g", vm.String("boo")); err == nil || err.Error() != "boo" {
			t.Errorf("Set(g) = %v", err)
		}
		if err := eval(t, vm, "Object.freeze({})").Set("x", Value{}); err == nil {
			t.Errorf("Set on a frozen object = nil")
		}
		if err := o.Set("é\x00", vm.Int(3)); err != nil {
			t.Error(err)
		}
		if _, err := a.Call(Value{}); err == nil || err.Error() != "TypeError: not a function" {
			t.Errorf("Call of an array = %v", err)
		}
		if _, err := vm.Undefined().Get("x"); err == nil {
			t.Errorf("Get of undefined = nil error")
		}
		if !a.Equal(a) || a.Equal(vm.Array()) || !vm.String("x").Equal(vm.String("x")) || vm.Number(math.NaN()).Equal(vm.Number(math.NaN())) {
			t.Errorf("Equal is not ===")
		}
		return nil
	})
}

func TestKeep(t *testing.T) {
	vm := newVM(t, Limits{})
	var r *Ref
	vm.Do(func() error { r = eval(t, vm, "{x: 1}").Keep(); return nil })
	vm.Do(func() error {
		if x, err := r.Value().Get("x"); err != nil || x.String() != "1" {
			t.Errorf("value of the Ref = %v, %v", x, err)
		}
		return nil
	})
	r.Free()
	r.Free()
	r = vm.Global().Keep()
	vm.Close()
	if v := r.Value(); v.Kind() != Undefined {
		t.Errorf("after Close: %v", v)
	}
	r.Free()
}

func TestError_KeepsThrownValue(t *testing.T) {
	vm := newVM(t, Limits{})
	var out error
	vm.Do(func() error {
		err := vm.Do(func() error {
			_, err := vm.Script("e.js", "var thrown = {message: 'm', name: 'N'}; throw thrown")
			return err
		})
		var e *Error
		if !errors.As(err, &e) || e.Error() != "N: m" || !e.Value(vm).Equal(eval(t, vm, "thrown")) {
			t.Errorf("Script = %v", err)
		}
		out = err
		return nil
	})
	vm.Do(func() error {
		if v := out.(*Error).Value(vm); v.String() != "N: m" {
			t.Errorf("after its scope: %v", v)
		}
		return nil
	})
}

func TestBytes(t *testing.T) {
	vm := newVM(t, Limits{})
	for _, n := range []int{0, 1, 64, 65536} {
		in := bytes.Repeat([]byte{7, 0, 255}, n)[:n]
		err := vm.Do(func() error {
			v := vm.Bytes(in)
			vm.Global().Set("b", v)
			if got := run(vm, "`${b.constructor.name} ${b.length} ${b.buffer.byteLength}`"); got != fmt.Sprintf("Uint8Array %d %d", n, n) {
				t.Errorf("Bytes(%d) is %s", n, got)
			}
			if out, ok := v.Bytes(); !ok || !bytes.Equal(out, in) {
				t.Errorf("Bytes of Bytes(%d) = %d bytes, %v", n, len(out), ok)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestValue_AfterItsScope(t *testing.T) {
	vm := newVM(t, Limits{})
	var v Value
	vm.Do(func() error { v = vm.Object(); return nil })
	defer func() {
		if p := fmt.Sprint(recover()); !strings.Contains(p, "after its scope") {
			t.Errorf("panic %v", p)
		}
	}()
	vm.Do(func() error { vm.Object(); v.IsArray(); return nil })
}
