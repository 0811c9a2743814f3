package js

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// Version is the version of QuickJS, its release date.
const Version = lib.MCONFIG_VERSION

// Limits are the resources of a VM. Zero fields mean the defaults.
type Limits struct {
	// Memory is the size of the heap in bytes. The default and maximum is 2 GiB (256 MiB on 32-bit
	// machines).
	Memory int64
	// Reserve is the highest argument of SetMemoryLimit that has an effect. It takes only address space, and is ignored
	// where that is scarce.
	Reserve int64
	// Stack is the size of the call stack in bytes. The default of 1 MiB is sufficient for 5,000
	// simple calls and needs up to 16 MiB of the goroutine's stack. The maximum is 4 MiB.
	Stack int
}

// A VM is a JavaScript engine. VMs share no data and can run in parallel.
type VM struct {
	tls   *libc.TLS
	rt    uintptr // *JSRuntime
	ctx   uintptr // *JSContext
	arena *arena

	scopes      []scope
	serial      uint32
	owned       []lib.TJSValue // values of the open scopes, which free them
	args        []Value        // arguments of the Go functions that the engine is calling
	funcs       []func(this Value, args []Value) (Value, error)
	atoms       map[string]lib.TJSAtom
	kept        []lib.TJSValue // values of Refs
	freeRefs    []int          // unused indexes of kept
	causes      [32]cause
	nextCause   int // index in causes
	loader      Loader
	dates       dates
	gcThreshold lib.Tsize_t // as lowerGCThreshold has left it; the engine changes it when it collects
	skipResolve bool        // the next module name is already resolved
	onReject    func(promise, reason Value, handled bool)

	created         time.Time
	turn            turn
	watchdog        watchdog
	memoryLimit     int64
	allocations     int           // since the last pinBlocks
	pinRounds       int           // calls of pinBlocks
	lastPoll        time.Duration // last call of interruptCallback
	interruptReason error         // why interruptCallback has stopped the engine, since the last StartTurn
	interrupts      int           // calls of interruptCallback that have stopped the engine
	exhausted       bool          // it has run out of memory or was stopped, and should be replaced
	makeFailed      bool          // newValue has failed for lack of memory; scripts do not run until the scope ends
	allocFailed     bool          // an allocation has failed since the last exception
	unusable        error         // the error of all further calls, or nil
	closed          bool
}

// New creates a VM. The caller must close it.
func New(limits Limits) (*VM, error) {
	vm := &VM{tls: libc.NewTLS(), atoms: map[string]lib.TJSAtom{}, created: time.Now()}
	vm.scopes = append(vm.scopes, scope{})
	vm.watchdog.timer = time.AfterFunc(time.Hour, vm.watch)
	vm.watchdog.timer.Stop()
	vm.turn.number.Store(1)
	vms.Store(vm.tls, vm)
	if err := vm.start(limits); err != nil {
		vm.Close()
		return nil, fmt.Errorf("js: start: %w", err)
	}
	return vm, nil
}

func (vm *VM) start(limits Limits) error {
	var err error
	if vm.arena, err = newArenaWithReserve(limits); err != nil {
		return err
	}
	funcs := vm.tls.Alloc(int(mallocFuncsSize))
	defer vm.tls.Free(int(mallocFuncsSize))
	*ptr[lib.TJSMallocFunctions](funcs) = mallocFuncs()
	if vm.rt = lib.XJS_NewRuntime2(vm.tls, funcs, 0); vm.rt == 0 {
		return ErrMemory
	}
	vm.memoryLimit = noLimit
	if limits.Memory > 0 {
		vm.SetMemoryLimit(limits.Memory)
	}
	if limits.Stack > 0 {
		// The engine counts calls instead of bytes: 5,000 for its default of 1 MiB.
		lib.XJS_SetMaxStackSize(vm.tls, vm.rt, lib.Tsize_t(min(max(limits.Stack/210, 64), 20_000)))
	}
	if vm.ctx = lib.XJS_NewContext(vm.tls, vm.rt); vm.ctx == 0 {
		return ErrMemory
	}
	if err := vm.titleStacks(); err != nil {
		return err
	}
	if err := vm.keepShapes(); err != nil {
		return err
	}
	if usesGoMath {
		if err := vm.Do(vm.replaceLog10); err != nil {
			return err
		}
	}
	if err := vm.Do(vm.replaceDate); err != nil {
		return err
	}
	vm.pinBlocks()
	lib.XJS_SetInterruptHandler(vm.tls, vm.rt, pointer(interruptCallback), 0)
	lib.XJS_SetHostPromiseRejectionTracker(vm.tls, vm.rt, pointer(rejectionCallback), 0)
	lib.XJS_SetModuleLoaderFunc(vm.tls, vm.rt, pointer(resolveCallback), pointer(loadCallback), 0)
	return nil
}

// Close frees the VM and all its values. It may be called more than once, but not from a function
// that the engine has called.
func (vm *VM) Close() {
	if vm.closed {
		return
	}
	if len(vm.scopes) > 1 {
		panic("js: Close inside Do or a host function")
	}
	vm.closed, vm.unusable = true, errClosed
	vm.EndTurn()
	vm.watchdog.timer.Stop()
	vms.Delete(vm.tls)
	if vm.arena != nil {
		vm.arena.close() // contains all memory of the engine
	}
	vm.tls.Close()
	vm.owned, vm.kept, vm.args, vm.funcs, vm.atoms = nil, nil, nil, nil, nil
	vm.causes, vm.loader, vm.onReject = [32]cause{}, Loader{}, nil
}

// Exhausted reports whether the VM should be replaced: it has run out of memory, and its data may
// be incomplete, or the watchdog has stopped it, and all calls fail.
func (vm *VM) Exhausted() bool { return vm.exhausted }

// Collect runs the garbage collector, which the engine does itself only when the heap has grown by
// half. It also queues the callbacks of each FinalizationRegistry.
func (vm *VM) Collect() {
	if vm.unusable != nil {
		return
	}
	var lost error // the next call returns the error
	defer vm.exitEngine(vm.enterEngine(), &lost)
	lib.XJS_RunGC(vm.tls, vm.rt)
}

// Memory returns the size of the used heap in bytes.
func (vm *VM) Memory() int64 {
	if vm.unusable != nil {
		return 0
	}
	return int64(ptr[lib.TJSRuntime](vm.rt).Fmalloc_ctx.Fmalloc_state.Fmalloc_size)
}

// SetMemoryLimit replaces Limits.Memory.
func (vm *VM) SetMemoryLimit(limit int64) {
	if vm.unusable == nil {
		vm.memoryLimit = limit
		lib.XJS_SetMemoryLimit(vm.tls, vm.rt, lib.Tsize_t(limit))
	}
}

// MemoryLimit returns the current limit.
func (vm *VM) MemoryLimit() int64 { return vm.memoryLimit }

// Script runs a classic script and returns the value of its last expression. The name appears in
// stacks and is the base of import().
func (vm *VM) Script(name, src string) (v Value, err error) {
	if err := vm.canRun(); err != nil {
		return Value{}, err
	}
	defer vm.exitEngine(vm.enterEngine(), &err)
	w, err := vm.eval(name, src, lib.MJS_EVAL_TYPE_GLOBAL)
	if err != nil {
		return Value{}, err
	}
	return vm.result(w)
}

// eval returns a value that the caller must free.
func (vm *VM) eval(name, src string, flags int32) (v lib.TJSValue, err error) {
	if strings.Contains(name, "\x00") {
		return v, errNoName
	}
	vm.withCString(src, func(p uintptr, n lib.Tsize_t) {
		vm.withCString(name, func(file uintptr, _ lib.Tsize_t) {
			v = lib.XJS_Eval(vm.tls, vm.ctx, p, n, file, flags)
		})
	})
	return v, nil
}

// sharedCode is the bytecode of RunShared's scripts, by name.
var sharedCode sync.Map // string -> []byte

// RunShared is like Script for text of the program, which it compiles once for all VMs, because
// compiling takes longer than running.
func (vm *VM) RunShared(name, src string) (Value, error) {
	code, ok := sharedCode.Load(name)
	if !ok {
		compiled, err := vm.compile(name, src)
		if err != nil {
			return Value{}, err
		}
		code = compiled
		sharedCode.Store(name, code)
	}
	return vm.runCode(code.([]byte))
}

// RunSharedWithoutText is like RunShared, but does not keep the text of each function in the heap. Their toString then
// returns that of a native function. Stacks still have line numbers.
func (vm *VM) RunSharedWithoutText(name, src string) (Value, error) {
	if err := vm.canRun(); err != nil {
		return Value{}, err
	}
	lib.XJS_SetStripInfo(vm.tls, vm.rt, lib.MJS_STRIP_SOURCE)
	v, err := vm.RunShared(name, src)
	if vm.unusable == nil { // otherwise its memory may have been revoked
		lib.XJS_SetStripInfo(vm.tls, vm.rt, 0)
	}
	return v, err
}

func (vm *VM) compile(name, src string) (code []byte, err error) {
	if err := vm.canRun(); err != nil {
		return nil, err
	}
	defer vm.exitEngine(vm.enterEngine(), &err)
	v, err := vm.eval(name, src, lib.MJS_EVAL_TYPE_GLOBAL|lib.MJS_EVAL_FLAG_COMPILE_ONLY)
	if err != nil {
		return nil, err
	}
	if isException(v) {
		return nil, vm.takeException()
	}
	defer vm.free(v)
	n := vm.tls.Alloc(16)
	defer vm.tls.Free(16)
	p := lib.XJS_WriteObject(vm.tls, vm.ctx, n, v, lib.MJS_WRITE_OBJ_BYTECODE)
	if p == 0 {
		return nil, vm.takeException()
	}
	defer lib.Xjs_free(vm.tls, vm.ctx, p)
	return append([]byte(nil), memory(p, int(*ptr[lib.Tsize_t](n)))...), nil
}

// runCode runs the result of compile in any VM. The engine does not validate it.
func (vm *VM) runCode(code []byte) (v Value, err error) {
	if err := vm.canRun(); err != nil {
		return Value{}, err
	}
	defer vm.exitEngine(vm.enterEngine(), &err)
	p := libc.Xmalloc(vm.tls, libc.Tsize_t(len(code)+1))
	if p == 0 {
		return Value{}, ErrMemory
	}
	copy(memory(p, len(code)), code)
	f := lib.XJS_ReadObject(vm.tls, vm.ctx, p, lib.Tsize_t(len(code)), lib.MJS_READ_OBJ_BYTECODE)
	libc.Xfree(vm.tls, p)
	if isException(f) {
		return Value{}, vm.takeException()
	}
	return vm.result(lib.XJS_EvalFunction(vm.tls, vm.ctx, f))
}

// Jobs runs all microtasks and returns the first exception. The time limit, Interrupt or lack of memory
// leaves the rest in the queue.
func (vm *VM) Jobs() (first error) {
	if vm.unusable != nil {
		return vm.unusable
	}
	if lib.XJS_IsJobPending(vm.tls, vm.rt) == 0 {
		return nil
	}
	defer vm.exitEngine(vm.enterEngine(), &first)
	for lib.XJS_IsJobPending(vm.tls, vm.rt) != 0 {
		if err := vm.canRun(); err != nil {
			return err
		}
		interrupts := vm.interrupts
		vm.allocFailed = false
		if lib.XJS_ExecutePendingJob(vm.tls, vm.rt, 0) < 0 {
			if err := vm.takeException(); first == nil {
				first = err
			}
		}
		// The interruption may have become the rejection of a promise.
		if vm.interrupts != interrupts {
			return vm.interruptedError(vm.interruptReason)
		}
		if vm.allocFailed {
			return vm.memoryError()
		}
	}
	return first
}

// Settled reports whether the last script has returned normally and has left no microtasks.
func (vm *VM) Settled() bool {
	return vm.unusable == nil && !vm.exhausted && vm.watchdog.interrupt.Load() == nil &&
		lib.XJS_IsJobPending(vm.tls, vm.rt) == 0
}

func (vm *VM) canRun() error {
	if vm.unusable != nil {
		return vm.unusable
	}
	if vm.makeFailed {
		return vm.memoryError()
	}
	if err := vm.stopReason(); err != nil {
		return vm.interruptedError(err)
	}
	return nil
}
