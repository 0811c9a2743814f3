package js

import (
	"strings"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// In V8, e.stack begins with the name and the message of the error, and scripts print only e.stack.
// The engine's stacks have only the calls. It defines the property when an error is created, and
// the class of errors can intercept that.

// titleStacks makes the stacks of errors begin with their names and messages.
func (vm *VM) titleStacks() error {
	methods := lib.Xjs_mallocz_rt(vm.tls, vm.rt, lib.Tsize_t(unsafe.Sizeof(lib.TJSClassExoticMethods{})))
	if methods == 0 {
		return ErrMemory
	}
	ptr[lib.TJSClassExoticMethods](methods).Fdefine_own_property = pointer(errorPropertyCallback)
	classes := ptr[lib.TJSRuntime](vm.rt).Fclass_array
	ptr[lib.TJSClass](classes + lib.EJS_CLASS_ERROR*unsafe.Sizeof(lib.TJSClass{})).Fexotic = methods
	return nil
}

// The engine calls errorPropertyCallback to add a property to an error.
func errorPropertyCallback(tls *libc.TLS, ctx uintptr, obj lib.TJSValue, key lib.TJSAtom, v, getter, setter lib.TJSValue, flags int32) int32 {
	flags |= lib.MJS_PROP_NO_EXOTIC // do not call this function again
	if key != lib.EJS_ATOM_stack || !isString(v) {
		return lib.XJS_DefineProperty(tls, ctx, obj, key, v, getter, setter, flags)
	}
	vm := vmOf(tls)
	calls, ok := vm.goString(v)
	if !ok || (calls != "" && !strings.HasPrefix(calls, callPrefix)) { // a script has written it
		return lib.XJS_DefineProperty(tls, ctx, obj, key, v, getter, setter, flags)
	}
	title := Error{Name: vm.textProperty(obj, lib.EJS_ATOM_name, true), Message: vm.textProperty(obj, lib.EJS_ATOM_message, false)}
	titled := vm.newString(title.Error() + "\n" + calls)
	if isException(titled) {
		return -1
	}
	defer vm.free(titled)
	return lib.XJS_DefineProperty(tls, ctx, obj, key, titled, getter, setter, flags)
}

const callPrefix = "    at "

// callsOf returns a stack without the name and the message.
func callsOf(stack string) string {
	if strings.HasPrefix(stack, callPrefix) {
		return stack
	}
	_, calls, ok := strings.Cut(stack, "\n"+callPrefix)
	if !ok {
		return ""
	}
	return callPrefix + calls
}

func isString(v lib.TJSValue) bool {
	return tagOf(v) == lib.EJS_TAG_STRING || tagOf(v) == lib.EJS_TAG_STRING_ROPE
}

// textProperty returns a string property of an object or, if inherited is set, of its prototypes. It
// runs no script, because the engine may be handling an exception.
func (vm *VM) textProperty(obj lib.TJSValue, key lib.TJSAtom, inherited bool) (text string) {
	n := int(unsafe.Sizeof(lib.TJSPropertyDescriptor{}))
	found := vm.tls.Alloc(n)
	defer vm.tls.Free(n)
	for o := dup(obj); ; {
		isText := false
		if lib.XJS_GetOwnProperty(vm.tls, vm.ctx, found, o, key) > 0 {
			p := ptr[lib.TJSPropertyDescriptor](found)
			if isText = isString(p.Fvalue); isText {
				text, _ = vm.goString(p.Fvalue)
			}
			vm.free(p.Fvalue)
			vm.free(p.Fgetter)
			vm.free(p.Fsetter)
		}
		next := undefined()
		if inherited && !isText {
			next = lib.XJS_GetPrototype(vm.tls, vm.ctx, o)
		}
		vm.free(o)
		if o = next; tagOf(o) != lib.EJS_TAG_OBJECT || classOf(o) == lib.EJS_CLASS_PROXY {
			vm.free(o)
			return text
		}
	}
}
