package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"kith/internal/ring"
	"kith/script/internal/js"
	"kith/script/internal/load"
	"kith/script/internal/prelude"
)

var (
	// ErrBusy reports that the queue of a VM is full.
	ErrBusy = errors.New("host: script is busy: its queue is full")
	// ErrClosed is returned by the methods of a closed VM.
	ErrClosed = errors.New("host: script has ended")
	// ErrExit is returned after process.exit. It wraps ErrClosed.
	ErrExit = fmt.Errorf("host: script has called process.exit: %w", ErrClosed)
)

// A Config holds the settings of a VM. New never modifies it.
type Config struct {
	// Name identifies the VM in logs.
	Name string
	// Loader finds and reads files. VMs may share it. If it is nil, the VM has its own.
	Loader *load.Loader
	// Stdout and Stderr receive the script's output; nil discards it.
	Stdout, Stderr io.Writer
	// Args are the elements of process.argv from the third on.
	Args []string
	// Env is the content of process.env, as "KEY=value".
	Env []string
	// Main is process.argv[1].
	Main   string
	Limits Limits
	// Files are the directories that the module fs can use, and Fetch allows HTTP requests.
	Files []string
	Fetch bool
	// Logger receives the VM's own errors. If it is nil, slog.Default is used.
	Logger *slog.Logger

	// Natives returns the exports of a module implemented in Go, or ok = false for unknown names.
	// It is called on the VM's goroutine for every require and import in the file from, before all
	// other places are searched.
	Natives func(v *VM, name, from string) (exports js.Value, ok bool, err error)
	// Exit is called on the VM's goroutine when the script calls process.exit and stops there. It
	// must not wait for the VM.
	Exit func(code int)
	// Unprinted is called on the VM's goroutine with the first error of Stdout that the script does not
	// receive, such as one of console.log. If it is nil, the error is logged.
	Unprinted func(err error)
	// Signal is called on the VM's goroutine when the script adds its first listener for a signal
	// (on = true) or removes the last one. Emit delivers a signal.
	Signal func(name string, on bool)
	// Unhandled is called on the VM's goroutine for each unhandled rejection, before the listeners on
	// process. It may be nil. Its error is uncaught.
	Unhandled func(reason js.Value) error
	// Uncaught is called on the VM's goroutine for exceptions and rejections that the script does
	// not handle, not even with listeners on process. If it is nil, they are printed to Stderr.
	Uncaught func(v *VM, err *js.Error)
	// Reset is called on the VM's goroutine after the engine was replaced, to load its content
	// again.
	Reset func(v *VM) error
	// Lost is called on the VM's goroutine instead of replacing the engine, and the script exits. If
	// it is nil, the engine is replaced.
	Lost func(why error)
}

// Limits are the resources that a script may use.
type Limits struct {
	Memory  int64         // heap size in bytes; 0 means 64 MiB
	Reserve int64         // the size to which the limit of the heap can be raised later
	Stack   int           // call stack in bytes; 0 means 512 KiB
	Turn    time.Duration // how long a turn may compute; 0 means 5 s
	Queue   int           // number of queued tasks from Do and Post; 0 means 4096
}

// A VM is a JavaScript engine with an event loop. Its methods may be called from any goroutine,
// except those that are documented to require the VM's goroutine: only functions that the VM runs
// may call them.
type VM struct {
	cfg     Config
	cwd     string
	created time.Time

	wake       chan struct{} // buffers one; tells the event loop to check its state
	slots      chan struct{} // holds one element for each queued task from Do and Post; full means busy
	stop       chan struct{} // closed when the script exits
	life       context.Context
	endLife    context.CancelFunc // cancels life when the script exits
	goroutines sync.WaitGroup

	mu            sync.Mutex       // protects the fields below; never held while waiting or while the engine runs
	queue         ring.Queue[task] // slots limits the tasks of Do and Post; each Hold and Trigger adds at most one
	engine        *js.VM           // set by the VM's goroutine
	restarts      int              // how often the engine was replaced
	holds         int              // unfinished holds of this engine
	inTurn        bool
	current       *call         // the Do that the current turn executes, or nil
	interrupted   bool          // the current turn was interrupted by Do's context
	idle          chan struct{} // closed when the script has nothing left to do; nil unless Wait waits for that
	lastRestart   error         // why the previous engine was replaced
	restartReason error         // not nil: replace the engine before the next turn
	endReason     error         // ErrClosed or ErrExit; nil while the script may run

	goroutineID uint64 // set before the engine exists

	// The fields below belong to the VM's goroutine.
	engineState
	turnStart    time.Time
	files        *files
	requests     map[int]exchange // of fetch, by number
	transport    *http.Transport  // of fetch; nil before the first request
	lastWasTimer bool             // the last turn executed a timer
	unfinished   bool             // an interrupted turn has left microtasks
	unprinted    bool             // Config.Unprinted was called
	timers       timers
}

// New creates a VM and starts its goroutine.
func New(cfg Config) (*VM, error) {
	cwd, err := Abs(".")
	if err != nil {
		return nil, fmt.Errorf("host: %w", err)
	}
	cfg = withDefaults(cfg)
	v := &VM{
		cfg: cfg, cwd: cwd, created: time.Now(),
		wake: make(chan struct{}, 1), slots: make(chan struct{}, cfg.Limits.Queue), stop: make(chan struct{}),
	}
	if v.files, err = openFiles(cwd, &cfg); err != nil {
		return nil, err
	}
	v.life, v.endLife = context.WithCancel(context.Background())
	ready := make(chan error)
	v.goroutines.Go(func() { v.run(ready) })
	if err := <-ready; err != nil {
		v.goroutines.Wait()
		return nil, err
	}
	return v, nil
}

func withDefaults(cfg Config) Config {
	l := &cfg.Limits
	l.Memory = cmp.Or(l.Memory, 64<<20)
	l.Stack = cmp.Or(l.Stack, 512<<10)
	l.Turn = cmp.Or(l.Turn, 5*time.Second)
	l.Queue = cmp.Or(l.Queue, 4096)
	if cfg.Loader == nil {
		cfg.Loader = new(load.Loader)
	}
	if cfg.Stdout == nil {
		cfg.Stdout = io.Discard
	}
	if cfg.Stderr == nil {
		cfg.Stderr = io.Discard
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Unprinted == nil {
		cfg.Unprinted = func(err error) { cfg.Logger.Warn("cannot write the output of a script", "vm", cfg.Name, "err", err) }
	}
	return cfg
}

// Stop interrupts the script and drops all queued tasks.
func (v *VM) Stop() { v.end(ErrClosed) }

// Close is like Stop, but waits for the VM's goroutine, unless it is called there. It may be called more than once.
func (v *VM) Close() error {
	v.Stop()
	if !v.onGoroutine() {
		v.goroutines.Wait()
		if v.transport != nil {
			v.transport.CloseIdleConnections()
		}
	}
	return nil
}

// end prevents the script from running any further. It returns false if it has already stopped.
func (v *VM) end(why error) (first bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.endReason != nil {
		return false
	}
	v.endReason = why
	close(v.stop)
	v.wakeUp()
	v.endLife()
	if v.engine != nil {
		v.engine.Interrupt(why)
	}
	return true
}

func (v *VM) ended() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.endReason
}

// An engineState is what is lost when the engine is replaced.
type engineState struct {
	processEnv   *js.Ref // nil until the script uses process
	prelude      preludeFuncs
	modules      modules
	rejected     []*js.Ref // rejected promises that have no handler yet
	reported     int       // how many elements of rejected were reported as unhandled or have got a handler
	interruption interruption
}

type preludeFuncs struct {
	fire, emit, module, inspect *js.Ref
}

func (v *VM) openEngine() error {
	e, err := js.New(js.Limits{Memory: v.cfg.Limits.Memory, Reserve: v.cfg.Limits.Reserve, Stack: v.cfg.Limits.Stack})
	if err != nil {
		return fmt.Errorf("host: %w", err)
	}
	v.mu.Lock()
	v.engine, v.restartReason, v.interrupted = e, nil, false
	if v.endReason != nil {
		e.Interrupt(v.endReason)
	}
	v.mu.Unlock()
	v.engineState, v.timers, v.unfinished = engineState{}, timers{}, false
	v.files.closeOpen()
	for _, x := range v.requests {
		x.cancel()
	}
	v.requests = make(map[int]exchange)
	e.OnReject(v.onReject)
	if err := e.Do(func() error { return v.install(e) }); err != nil {
		return fmt.Errorf("host: create the script's environment: %w", err)
	}
	return nil
}

// install runs the prelude and creates require.
func (v *VM) install(e *js.VM) error {
	host, err := v.environment(e)
	if err != nil {
		return err
	}
	core, err := e.RunShared(internalPrefix+"core", prelude.Core)
	if err != nil {
		return err
	}
	funcs, err := core.Call(e.Undefined(), host)
	if err != nil {
		return err
	}
	if err := funcs.KeepProperties(map[string]**js.Ref{
		"fire": &v.prelude.fire, "emit": &v.prelude.emit, "module": &v.prelude.module, "inspect": &v.prelude.inspect,
	}); err != nil {
		return err
	}
	return v.installModules(e)
}

func (v *VM) closeEngine() {
	v.mu.Lock()
	e := v.engine
	v.engine = nil
	v.mu.Unlock()
	if e != nil {
		e.Close()
	}
}

// restart replaces the engine unless Config.Lost is set. Timers, holds and loaded modules are lost.
func (v *VM) restart(why error) {
	if v.cfg.Lost != nil {
		v.cfg.Lost(why)
		v.end(ErrExit)
		return
	}
	v.mu.Lock()
	v.restarts++
	v.lastRestart = why
	holds := v.holds
	v.holds = 0
	v.mu.Unlock()
	v.cfg.Logger.Debug("restarting script", "vm", v.cfg.Name, "err", why, "dropped_operations", holds)
	v.closeEngine()
	if err := v.openEngine(); err != nil {
		v.cfg.Logger.Error("cannot restart script", "vm", v.cfg.Name, "err", err)
		v.end(fmt.Errorf("%w: %w", ErrClosed, err))
		return
	}
	if v.cfg.Reset != nil {
		v.turn(nil, func(*js.VM) error { return v.cfg.Reset(v) })
	}
}

// requestRestart makes the event loop replace the engine before the next turn.
func (v *VM) requestRestart(reason error) {
	v.mu.Lock()
	v.restartReason = reason
	v.mu.Unlock()
	v.wakeUp()
}

// RestartReason returns why the engine was last replaced: js.ErrMemory, or js.ErrInterrupted if it
// did not stop.
func (v *VM) RestartReason() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lastRestart
}
