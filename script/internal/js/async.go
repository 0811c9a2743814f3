package js

import (
	"bytes"
	_ "unsafe" // for go:linkname

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// CallForResult is Call for a caller that accepts a result in place of a promise for it. If v is an async
// function that never awaits, it returns what the function returns, or a rejected promise if it throws.
//
// Most handlers are such functions, and their promise takes a third of the time of a short one.
func (v Value) CallForResult(this Value, args ...Value) (Value, error) {
	if neverAwaits(v.raw()) {
		return v.call(runToEnd, this, args)
	}
	return v.Call(this, args...)
}

// neverAwaits reports whether f is an async function whose text does not contain "await". A keyword
// cannot be written with escapes, and code in eval cannot await.
func neverAwaits(f lib.TJSValue) bool {
	if classOf(f) != lib.EJS_CLASS_ASYNC_FUNCTION {
		return false
	}
	debug := &ptr[lib.TJSFunctionBytecode](classData(pointerOf(f))).Fdebug
	return debug.Fsource_len > 0 && !bytes.Contains(memory(debug.Fsource, int(debug.Fsource_len)), []byte("await"))
}

// runToEnd is JS_Call for a function that never awaits.
func runToEnd(tls *libc.TLS, ctx uintptr, f, this lib.TJSValue, argc int32, argv uintptr) lib.TJSValue {
	frame := asyncInit(tls, ctx, f, this, argc, argv)
	if frame == 0 {
		return tagged(lib.EJS_TAG_EXCEPTION, 0)
	}
	result := asyncResume(tls, ctx, frame)
	asyncFree(tls, ptr[lib.TJSContext](ctx).Frt, frame)
	if isException(result) {
		return rejectedPromise(tls, ctx)
	}
	return result
}

// rejectedPromise returns a promise that is rejected with the pending exception.
func rejectedPromise(tls *libc.TLS, ctx uintptr) lib.TJSValue {
	const resolve, reject, reason, count = 0, 1, 2, 3
	values := tls.Alloc(count * int(valueSize))
	defer tls.Free(count * int(valueSize))
	*slot(values, reason) = lib.XJS_GetException(tls, ctx)
	promise := lib.XJS_NewPromiseCapability(tls, ctx, values)
	if !isException(promise) {
		lib.XFreeValue(tls, ctx, lib.XJS_Call(tls, ctx, *slot(values, reject), undefined(), 1, values+reason*valueSize))
		lib.XFreeValue(tls, ctx, *slot(values, resolve))
		lib.XFreeValue(tls, ctx, *slot(values, reject))
	}
	lib.XFreeValue(tls, ctx, *slot(values, reason))
	return promise
}

// The engine does not export the functions that create, run and free the frame of an async function.
// The compiler cannot check these declarations: compare them with the source of a new version.

//go:linkname asyncInit modernc.org/libquickjs._async_func_init
func asyncInit(tls *libc.TLS, ctx uintptr, f, this lib.TJSValue, argc int32, argv uintptr) (frame uintptr)

//go:linkname asyncResume modernc.org/libquickjs._async_func_resume
func asyncResume(tls *libc.TLS, ctx, frame uintptr) lib.TJSValue

//go:linkname asyncFree modernc.org/libquickjs._async_func_free
func asyncFree(tls *libc.TLS, rt, frame uintptr)
