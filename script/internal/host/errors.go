package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kith/script/internal/js"
)

// Report treats err as an uncaught exception: it calls the listeners for uncaughtException or, if
// there are none, Config.Uncaught. It must be called on the VM's goroutine.
func (v *VM) Report(err error) { v.uncaught(err, "uncaughtException") }

func (v *VM) uncaught(err error, origin string) {
	if err == nil || v.ended() != nil {
		return
	}
	e := v.engine
	thrown := toJSError(v.Map(err))
	if bug := (*js.Panic)(nil); errors.As(err, &bug) {
		v.cfg.Logger.Error("panic in a Go function of the script", "vm", v.cfg.Name, "err", bug, "stack", string(bug.Stack))
	}
	if v.turnOver() { // give the listeners the full time of a turn
		v.unfinished = true
		v.startClock(e)
	}
	if !e.Exhausted() {
		handled, err := v.emit("uncaughtException", e.Error(err), e.String(origin))
		if err != nil {
			v.deliver(toJSError(v.Map(err)))
		}
		if handled {
			return
		}
	}
	v.deliver(thrown)
}

func toJSError(err error) *js.Error {
	if thrown, ok := errors.AsType[*js.Error](err); ok {
		return thrown
	}
	return &js.Error{Name: "Error", Message: err.Error()}
}

// deliver passes an uncaught error to the owner of the VM.
func (v *VM) deliver(err *js.Error) {
	switch {
	case v.ended() != nil:
	case v.cfg.Uncaught != nil:
		v.cfg.Uncaught(v, err)
	default:
		io.WriteString(v.cfg.Stderr, "Uncaught "+Text(err)+"\n")
	}
}

// Text returns the message and the stack of err for users.
func Text(err error) string {
	var thrown *js.Error
	if !errors.As(err, &thrown) || thrown.Stack == "" {
		return err.Error()
	}
	return err.Error() + "\n" + thrown.Stack
}

// Inspect is like Text, but includes what console.log prints for the thrown value: its cause and its
// other properties. It must be called on the VM's goroutine.
func (v *VM) Inspect(err error) string {
	thrown, ok := err.(*js.Error)
	if !ok || v.engine.Exhausted() { // it is not from a script, or no script can run
		return Text(err)
	}
	if thrown.Unwrap() != nil || strings.HasSuffix(thrown.Message, exportTypeHint) { // Map has changed the message
		return Text(err)
	}
	text, failed := v.prelude.inspect.Call(thrown.Value(v.engine))
	if failed != nil {
		return Text(err)
	}
	return text.String()
}

// Emit calls the listeners of process for an event and reports whether there are any. The arguments
// must be valid in JSON.
func (v *VM) Emit(event string, args ...any) (handled bool) {
	err := v.Do(context.Background(), func(e *js.VM) error {
		values := make([]js.Value, len(args))
		for i, a := range args {
			text, err := json.Marshal(a)
			if err != nil {
				return err
			}
			if values[i], err = e.JSON(string(text)); err != nil {
				return err
			}
		}
		var err error
		handled, err = v.emit(event, values...)
		return err
	})
	if err != nil && !errors.Is(err, ErrClosed) {
		v.Post(func(*js.VM) { v.Report(err) })
	}
	return handled
}

// emit is Emit on the VM's goroutine.
func (v *VM) emit(event string, args ...js.Value) (handled bool, err error) {
	e := v.engine
	result, err := v.prelude.emit.Call(append([]js.Value{e.String(event)}, args...)...)
	return err == nil && result.Bool(), err
}

// The engine calls onReject when a promise without a handler is rejected, and again with handled =
// true if a handler is added later.
func (v *VM) onReject(promise, reason js.Value, handled bool) {
	if v.isInterruption(reason) {
		return
	}
	pending := v.rejected[v.reported:]
	last := len(pending) - 1
	switch {
	case handled:
		v.onHandled(promise)
	case last >= 0 && rejectedWith(pending[last].Value(), reason):
		// A module that throws first rejects a promise inside the engine, which cannot have a
		// handler, and then the importer's promise. Report only the second one.
		pending[last].Free()
		pending[last] = promise.Keep()
	default:
		v.rejected = append(v.rejected, promise.Keep())
	}
}

// onHandled removes a promise from those to be reported. It searches from both ends, because
// scripts usually handle promises in the order of their creation or in reverse.
func (v *VM) onHandled(promise js.Value) {
	waiting := v.rejected[v.reported:]
	for i := range (len(waiting) + 1) / 2 {
		back := len(waiting) - 1 - i
		switch {
		case waiting[i].Value().Equal(promise):
			waiting[i].Free()
			copy(waiting[1:], waiting[:i])
			v.reported++
			return
		case waiting[back].Value().Equal(promise):
			waiting[back].Free()
			v.rejected = slices.Delete(v.rejected, v.reported+back, v.reported+back+1)
			return
		}
	}
}

func rejectedWith(promise, reason js.Value) bool {
	_, result := promise.Promise()
	return result.Equal(reason)
}

// reportRejections reports the rejections that still have no handler after the microtasks. It
// returns false if there are none.
func (v *VM) reportRejections() bool {
	some := v.reported < len(v.rejected)
	for v.reported < len(v.rejected) && !v.turnOver() {
		ref := v.rejected[v.reported]
		v.reported++
		v.reportRejection(ref.Value())
		ref.Free()
	}
	if v.reported == len(v.rejected) {
		v.rejected, v.reported = v.rejected[:0], 0
	}
	return some
}

func (v *VM) reportRejection(promise js.Value) {
	_, reason := promise.Promise()
	thrown := reason.Thrown()
	if isInterrupted(thrown) {
		v.interruption.withoutStack = nil // this error has a stack
	}
	handled := false
	if !v.engine.Exhausted() {
		if v.cfg.Unhandled != nil {
			v.Report(v.cfg.Unhandled(reason))
		}
		var err error
		handled, err = v.emit("unhandledRejection", reason, promise)
		v.Report(err)
	}
	if !handled {
		v.uncaught(thrown, "unhandledRejection")
	}
}

// An interruption records that a turn was interrupted inside an async function. The engine then
// rejects its promise, and those of all functions that await it, with the same error. Only the
// first one has the stack and is reported.
type interruption struct {
	unreported   *js.Error // the error of the innermost function, until it is reported
	reason       *js.Ref   // value of that error; other rejections with it are ignored
	withoutStack error     // an interruption without a stack; runUnfinished may find the place
}

func (c *interruption) takeUnreported() error {
	if c.unreported == nil {
		return nil
	}
	err := c.unreported
	c.unreported = nil
	return err
}

// interrupted is the engine's message for an interruption. Map appends the reason.
const interrupted = "interrupted"

func isInterrupted(err *js.Error) bool {
	return err.Name == "InternalError" && err.Message == interrupted
}

// hasNoStack reports whether err is an interruption without a stack.
func hasNoStack(err error) bool {
	thrown, ok := errors.AsType[*js.Error](err)
	return ok && thrown.Stack == "" && thrown.Name == "InternalError" &&
		strings.HasPrefix(thrown.Message, interrupted)
}

// isInterruption reports whether a promise was rejected because of an interruption, and records the
// first such rejection.
func (v *VM) isInterruption(reason js.Value) bool {
	if v.interruption.reason != nil && v.interruption.reason.Value().Equal(reason) {
		return true
	}
	if !v.turnOver() {
		return false
	}
	err := reason.Thrown()
	if !isInterrupted(err) {
		return false
	}
	if v.interruption.reason == nil {
		v.interruption.unreported, v.interruption.reason = err, reason.Keep()
		v.Map(err)
	}
	return true
}

// stopEarly returns the error of an interrupted turn. The remaining microtasks run in a later turn.
func (v *VM) stopEarly(err error) error {
	v.unfinished = true
	if in := v.interruption.takeUnreported(); in != nil {
		return in
	}
	return err
}

// reportInterrupted reports the error of a turn that no caller waits for.
func (v *VM) reportInterrupted(err error) {
	if hasNoStack(err) && v.unfinished && !v.engine.Exhausted() {
		v.interruption.withoutStack = err
		return
	}
	v.Report(err)
}

// runUnfinished runs the microtasks that an interrupted turn has left. If they do not finish either,
// the engine is replaced, because there is no other way to remove them.
func (v *VM) runUnfinished() {
	v.turn(nil, func(*js.VM) error { return nil })
	if err := v.interruption.withoutStack; err != nil {
		v.interruption.withoutStack = nil
		unfinished := v.unfinished
		v.turn(nil, func(*js.VM) error {
			v.Report(err)
			if unfinished { // the other microtasks are dropped with the engine
				v.engine.ExpireTurn()
			}
			return nil
		})
		v.unfinished = unfinished
	}
	if v.unfinished {
		v.requestRestart(js.ErrInterrupted)
	}
	if v.interruption.reason != nil {
		v.interruption.reason.Free()
		v.interruption.reason = nil
	}
}

// Map modifies and returns err: it translates the stack to the source files and adds the reason for
// an interruption or a missing export. Errors that do not come from a script remain unchanged.
func (v *VM) Map(err error) error {
	thrown, ok := errors.AsType[*js.Error](err)
	if !ok {
		return err
	}
	thrown.Stack = v.mapStack(thrown.Stack)
	if thrown.Name == "SyntaxError" && missingInTypeScript.MatchString(thrown.Message) {
		thrown.Message += exportTypeHint
	}
	if isInterrupted(thrown) {
		switch cause := thrown.Unwrap(); cause {
		case nil:
		case js.ErrInterrupted:
			thrown.Message += fmt.Sprintf(": it ran for %v without a break, the limit of --turn", v.cfg.Limits.Turn)
		default:
			thrown.Message += ": " + cause.Error()
		}
	}
	return err
}

// TypeScript is compiled file by file, so "export { T } from" remains although T is only a type.
var missingInTypeScript = regexp.MustCompile(`^Could not find export '.*' in module '.*\.[cm]?tsx?'$`)

const exportTypeHint = `; if it is a type, write "export type { … } from" instead of "export { … } from"`

const maxFrames = 20

// mapStack translates the lines of a stack to the source files and removes those of built-in
// scripts. Only the engine's stacks end with a newline; others are already translated.
func (v *VM) mapStack(stack string) string {
	if !strings.HasSuffix(stack, "\n") {
		return stack
	}
	var lines []string
	more := 0
	for line := range strings.Lines(stack) {
		if strings.Contains(line, internalPrefix) || strings.HasSuffix(line, "(native)\n") {
			continue
		}
		if len(lines) < maxFrames {
			lines = append(lines, v.shortenPath(v.cfg.Loader.Stack(line)))
		} else {
			more++
		}
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("    … and %d more", more))
	}
	return strings.TrimSuffix(strings.Join(lines, ""), "\n")
}

// shortenPath makes the file name in a line relative to the working directory if that is shorter.
// The line has the form " at name (/file:1:2)" or " at /file:1:2".
func (v *VM) shortenPath(line string) string {
	open := strings.LastIndex(line, " (")
	if open < 0 {
		open = strings.LastIndex(line, "at ") + 1
	}
	open += 2
	end := strings.IndexByte(line[min(open, len(line)):], ':')
	if open < 2 || end < 0 {
		return line
	}
	file := line[open : open+end]
	if !filepath.IsAbs(file) {
		return line
	}
	rel, err := filepath.Rel(v.cwd, file)
	if err != nil || len(rel) >= len(file) {
		return line
	}
	return line[:open] + rel + line[open+end:]
}
