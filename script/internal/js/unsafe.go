package js

import (
	"unsafe"

	lib "modernc.org/libquickjs"
)

// ptr returns a pointer to the engine's memory. The address must never be in Go memory.
func ptr[T any](address uintptr) *T { return (*T)(unsafe.Add(unsafe.Pointer(nil), address)) }

func memory(address uintptr, n int) []byte {
	if n == 0 {
		return nil
	}
	return unsafe.Slice(ptr[byte](address), n)
}

// sharedString returns b without copying it. b must not change while the string is in use.
func sharedString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// pointer returns the address of a Go function for the engine. f must be a declared function, not a
// closure, because the garbage collector does not know about the engine's reference.
func pointer[F any](f F) uintptr { return *(*uintptr)(unsafe.Pointer(&f)) }

const valueSize = unsafe.Sizeof(*(*lib.TJSValue)(nil))

func slot(base uintptr, i int) *lib.TJSValue { return ptr[lib.TJSValue](base + uintptr(i)*valueSize) }

func undefined() lib.TJSValue { return tagged(lib.EJS_TAG_UNDEFINED, 0) }

func isException(v lib.TJSValue) bool { return tagOf(v) == lib.EJS_TAG_EXCEPTION }

// counted reports whether v is reference-counted.
func counted(v lib.TJSValue) bool { return tagOf(v) < 0 }

// refs returns the reference counter of an object, a string or a shape, which is before it.
func refs(address uintptr) *int32 { return ptr[int32](address - 4) }

func dup(v lib.TJSValue) lib.TJSValue {
	if counted(v) {
		*refs(pointerOf(v))++
	}
	return v
}

// free releases a reference to v; the zero value, the integer 0, has none.
func (vm *VM) free(v lib.TJSValue) {
	if !counted(v) {
		return
	}
	if n := refs(pointerOf(v)); *n > 1 {
		*n--
		return
	}
	lib.XFreeValue(vm.tls, vm.ctx, v)
}

// classOf returns the engine's class of an object, or 0 for other values.
func classOf(v lib.TJSValue) int {
	if tagOf(v) != lib.EJS_TAG_OBJECT {
		return 0
	}
	return int(ptr[lib.TJSObject](pointerOf(v)).Fclass_id)
}

func classData(object uintptr) uintptr {
	return *(*uintptr)(unsafe.Pointer(&ptr[lib.TJSObject](object).Fu))
}
