package rlp

import (
	"reflect"
	"strconv"
	"strings"
)

// Errors about an encoding. [Unmarshal] wraps them in a [DecodeError].
var (
	ErrExpectedString = newError("expected string, got list")
	ErrExpectedList   = newError("expected list, got string")
	ErrTruncated      = newError("input ends within a value")
	ErrTrailing       = newError("bytes left after the value")
	// ErrSize means that a size or a single byte is not in its shortest form.
	ErrSize = newError("size is not canonical")
	// ErrInteger means that an integer starts with a zero byte.
	ErrInteger = newError("integer is not canonical")
	// ErrOverflow means that an integer does not fit into its type.
	ErrOverflow = newError("integer is too large")
	ErrBool     = newError("bool is neither 0 nor 1")
	// ErrLength means that a string is not as long as its array.
	ErrLength  = newError("wrong length")
	ErrTooFew  = newError("too few elements")
	ErrTooMany = newError("too many elements")
	ErrTooDeep = newError("lists nested too deep")
	// ErrTooLarge means that a value in a stream exceeds the Decoder's limit.
	ErrTooLarge = newError("value is too large")
)

// Errors about a value to encode. [Append] wraps them in an [EncodeError].
var (
	ErrNegative = newError("integer is negative")
	// ErrNotValue means that a Raw, or the output of AppendRLP or EncodeRLP, is not exactly one value.
	ErrNotValue = newError("raw bytes are not one value")
)

var (
	errAppendRLP = &ownError{"AppendRLP must append exactly one value; put several into a list", ErrNotValue}
	errEncodeRLP = &ownError{"EncodeRLP must write exactly one value; put several into a list, or into fields of their own", ErrNotValue}
)

// errTarget matches *TypeError, like the other errors that no input can cause.
var errTarget = &ownError{"the target must be a non-nil pointer", &TypeError{reflect.TypeFor[any](), "must hold a non-nil pointer"}}

// An ownError is an error of this package, which a DecodeError or an EncodeError does not name again.
type ownError struct {
	text string
	is   error // may be nil
}

func newError(text string) error  { return &ownError{text: text} }
func (e *ownError) Error() string { return "rlp: " + e.text }
func (e *ownError) Unwrap() error { return e.is }

func withoutPackage(err error) string {
	switch e := err.(type) {
	case *ownError:
		return e.text
	case *TypeError:
		return e.Type.String() + " " + e.Reason
	}
	return err.Error()
}

// A DecodeError reports which part of a Go value could not be decoded.
type DecodeError struct {
	// Type is the target type, such as eth.Status.
	Type string
	// Path is the failed part of the target, such as .Heads[3].TD, or empty if the value as a whole
	// has the wrong form.
	Path string
	// Err is one of the errors above, a *TypeError, or the error of an Unmarshaler.
	Err error
}

func (e *DecodeError) Error() string {
	return "rlp: decode " + e.Type + e.Path + ": " + withoutPackage(e.Err)
}

func (e *DecodeError) Unwrap() error { return e.Err }

// An EncodeError reports which part of a Go value cannot be encoded.
type EncodeError struct {
	Type string // as in DecodeError
	Path string // as in DecodeError
	Err  error  // one of the errors above, a *TypeError, or the error of an Appender
}

func (e *EncodeError) Error() string {
	return "rlp: encode " + e.Type + e.Path + ": " + withoutPackage(e.Err)
}

func (e *EncodeError) Unwrap() error { return e.Err }

// A TypeError reports why a Go type can never be encoded or decoded.
type TypeError struct {
	Type   reflect.Type
	Reason string
}

func (e *TypeError) Error() string { return "rlp: " + withoutPackage(e) }

// A pathError collects the path to the failed part while it is returned from there.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return e.path + ": " + e.err.Error() }

func atStep(step string, err error) error {
	if e, ok := err.(*pathError); ok {
		return &pathError{step + e.path, e.err} // e may belong to a plan, which all callers share
	}
	return &pathError{step, err}
}

func atField(name string, err error) error { return atStep("."+name, err) }

func atIndex(i int, err error) error { return atStep("["+strconv.Itoa(i)+"]", err) }

func splitPath(err error) (path string, cause error) {
	if e, ok := err.(*pathError); ok {
		return e.path, e.err
	}
	return "", err
}

func decodeError(t reflect.Type, err error) error {
	path, cause := splitPath(err)
	return &DecodeError{typeName(t), path, cause}
}

func encodeError(t reflect.Type, err error) error {
	path, cause := splitPath(err)
	return &EncodeError{typeName(t), path, cause}
}

func typeName(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() == reflect.Struct && t.Name() == "" {
		return "struct" // String would print all its fields
	}
	return strings.ReplaceAll(t.String(), "interface {}", "any")
}
