// Package exit gives errors the exit code of the process and a hint on what to do next.
//
// Create errors with [Errorf] or [With]. The main function passes the final error to [Report].
package exit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"kith/cluster/errcode"
	"kith/internal/operr"
	"kith/internal/safetext"
	"kith/internal/secret"
)

// A Code is the process's exit code.
type Code int

// Scripts rely on these codes, so they never change.
const (
	OK          Code = 0
	Failed      Code = 1   // errors without a code of their own
	Usage       Code = 2   // invalid command line
	Config      Code = 3   // invalid configuration or certificates
	NoNode      Code = 4   // no running node
	Timeout     Code = 5   // no answer in time
	NotFound    Code = 6   // no such peer or port
	Refused     Code = 7   // rejected by the peer
	Partly      Code = 8   // only partly done
	Superseded  Code = 9   // replaced by a newer generation of the same node
	Interrupted Code = 130 // Ctrl-C
)

// Meanings has a row for each code.
var Meanings = []struct {
	Code    Code
	Meaning string
}{
	{OK, "success"},
	{Failed, "the command failed; kith health: not ready; kith doctor: a check failed"},
	{Usage, "invalid command line, or several nodes run and --node is missing"},
	{Config, "invalid configuration or certificates"},
	{NoNode, "no running node"},
	{Timeout, "no answer in time, or the member cannot be reached"},
	{NotFound, "no such member, port or key"},
	{Refused, "rejected by the peer or the node"},
	{Partly, "only partly done"},
	{Superseded, "a newer process with the same certificate has replaced the node"},
	{Interrupted, "stopped by Ctrl-C"},
}

// An Error is an error with an exit code and a hint.
type Error struct {
	Code Code
	Err  error
	// Hint says what to do, if possible as a command. It may be empty.
	Hint string
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Is gives an error of the command line the class of other invalid arguments.
func (e *Error) Is(target error) bool { return e.Code == Usage && target == operr.ErrInvalid }

// Silent is an error that only sets the exit code: Report prints nothing. It is used when the cause
// has been printed already, for example by a script.
type Silent Code

func (s Silent) Error() string { return fmt.Sprintf("exit %d", int(s)) }

// Errorf creates an Error from a format, which may contain %w.
func Errorf(code Code, hint, format string, args ...any) *Error {
	return &Error{Code: code, Hint: hint, Err: fmt.Errorf(format, args...)}
}

// With adds a code and a hint to err, unless it is nil or already has them.
func With(err error, code Code, hint string) error {
	if _, ok := errors.AsType[*Error](err); err == nil || ok {
		return err
	}
	return &Error{Code: code, Err: err, Hint: hint}
}

// CodeOf returns any error's exit code: that of its class in package errcode, unless it has its own. Only Silent
// can give an error the code OK.
func CodeOf(err error) Code {
	if err == nil {
		return OK
	}
	if silent, ok := errors.AsType[Silent](err); ok {
		return Code(silent)
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return cmp.Or(e.Code, Failed)
	}
	code := Code(errcode.Of(err).Exit)
	if code == Failed && errors.Is(err, context.Canceled) {
		return Interrupted
	}
	return code
}

// Report prints an error as "kith: error: …" and its hint as "kith: hint: …", and returns the exit code.
// A private key that an error quotes from the command line is hidden.
// The caller handles Ctrl-C, because only it knows whether that has cancelled an operation.
func Report(w io.Writer, err error) Code {
	code := CodeOf(err)
	if _, silent := errors.AsType[Silent](err); silent || err == nil {
		return code
	}
	if code == Interrupted {
		code = Failed
	}
	text := strings.ReplaceAll(safetext.Lines(strings.TrimSpace(secret.Hide(err.Error()))), "\n", "\n  ")
	fmt.Fprintf(w, "kith: error: %s\n", text)
	if e, ok := errors.AsType[*Error](err); ok && e.Hint != "" {
		fmt.Fprintf(w, "kith: hint: %s\n", safetext.Lines(secret.Hide(e.Hint)))
	}
	return code
}
