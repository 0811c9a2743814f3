package js

import (
	"testing"
	"time"
)

// callForResult calls the function with this = "self" and the argument "arg". It describes the result, and
// what a promise is settled with after the microtasks.
func callForResult(t *testing.T, vm *VM, src string) (text string) {
	t.Helper()
	err := vm.Do(func() error {
		out, err := eval(t, vm, src).CallForResult(vm.String("self"), vm.String("arg"))
		if err == nil {
			err = vm.Jobs()
		}
		state, result := out.Promise()
		text = [...]string{NoPromise: "", Pending: "pending ", Fulfilled: "fulfilled ", Rejected: "rejected "}[state] + result.String()
		return err
	})
	if err != nil {
		return err.Error()
	}
	return text
}

var asyncCases = []struct{ src, want string }{
	{`async function (x) { return this + " " + x }`, "self arg"},
	{`async (x, y = x + "!", ...rest) => y + rest.length`, "arg!0"},
	{`({ async f() { return arguments.length } }).f`, "1"},
	{`async () => {}`, "undefined"},
	{`async (x) => { const o = { f: () => x + o }; return o.f().slice(0, 3) }`, "arg"},
	{`async (x) => Promise.resolve(x)`, "fulfilled arg"},
	{`async (x) => { throw new RangeError(x) }`, "rejected RangeError: arg"},
	{`async ({ a: { b } }) => b`, "rejected TypeError: cannot convert to object"},
	{`async (x) => await x`, "fulfilled arg"},
	{`async (x) => { for await (const c of x) return c }`, "fulfilled a"},
	{`(async () => {}).constructor("x", "return aw" + "ait x")`, "fulfilled arg"},
	{`(async (x) => x).bind(null)`, "fulfilled arg"},
	{`(x) => x`, "arg"},
	{`(x) => { throw new RangeError(x) }`, "RangeError: arg"},
}

func TestCallForResult(t *testing.T) {
	vm := newVM(t, Limits{})
	for _, tt := range asyncCases {
		if got := callForResult(t, vm, tt.src); got != tt.want {
			t.Errorf("%s = %q, want %q", tt.src, got, tt.want)
		}
	}
}

func TestCallForResult_NoMemoryLeak(t *testing.T) {
	vm := newVM(t, Limits{})
	const warm, rounds = 500, 2500
	var before int64
	for i := range rounds {
		if i == warm {
			vm.Collect()
			before = vm.Memory()
		}
		for _, tt := range asyncCases {
			callForResult(t, vm, tt.src)
		}
	}
	vm.Collect()
	if n := vm.Memory() - before; n > 48<<10 { // pinBlocks may take 30 KB
		t.Errorf("the VM grew by %d bytes", n)
	}
}

func TestCallForResult_ReportsTheRejection(t *testing.T) {
	vm := newVM(t, Limits{})
	var reason string
	vm.OnReject(func(_, why Value, _ bool) { reason = why.String() })
	callForResult(t, vm, `async (x) => { throw x }`)
	if reason != "arg" {
		t.Errorf("OnReject received %q, want arg", reason)
	}
}

func TestCallForResult_IsInterrupted(t *testing.T) {
	vm := newVM(t, Limits{})
	stop := vm.Func("stop", 0, func(Value, []Value) (Value, error) {
		vm.SetDeadline(time.Now())
		return Value{}, nil
	})
	if err := vm.Global().Set("stop", stop); err != nil {
		t.Fatal(err)
	}
	const want = "rejected InternalError: interrupted"
	if got := callForResult(t, vm, `async () => { stop(); for (;;) try { for (;;); } catch {} }`); got != want {
		t.Errorf("an endless loop = %q, want %q", got, want)
	}
}
