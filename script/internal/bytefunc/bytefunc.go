// Package bytefunc implements the loops over bytes behind Buffer, TextDecoder and other built-in
// functions. The engine is an interpreter, which needs 200 to 1,400 ns for each byte of such a loop.
//
// [Install] adds these functions to the host object of package prelude, which checks their arguments:
//
//	encode(text, encoding)        a Uint8Array with its own buffer; encoding is a key of encoders
//	write(bytes, text, encoding)  encodes as many characters as fit, and returns the number of bytes
//	decode(bytes, encoding)       a string; encoding is a key of decoders
//	percentEncode(text, set)      escapes the characters of set, and all except printable ASCII
//	compare(a, b)                 -1, 0 or 1
//	timingSafeEqual(a, b)
//	indexOf(bytes, part, start)   the first position of part from start on, or -1; part may be a number
//	lastIndexOf(bytes, part, end) the last position at which part fits before end, or -1
//	swap(bytes, size)             reverses each group of size bytes
//	isAscii(bytes) isUtf8(bytes)
//
// The watchdog cannot interrupt them, so each takes linear time.
package bytefunc

import (
	"bytes"
	"crypto/subtle"
	"fmt"
	"slices"
	"unicode/utf8"

	"kith/script/internal/js"
)

// args are the arguments of a call. Missing ones are undefined.
type args [3]js.Value

var funcs = map[string]func(*js.VM, args) (js.Value, error){
	"encode": encode, "write": write, "decode": decode, "percentEncode": percentEncode,
	"indexOf": indexOf, "lastIndexOf": lastIndexOf, "swap": swap,
	"compare": func(e *js.VM, a args) (js.Value, error) { return e.Int(bytes.Compare(a[0].View(), a[1].View())), nil },
	"isAscii": func(e *js.VM, a args) (js.Value, error) { return e.Bool(isASCII(a[0].View())), nil },
	"isUtf8":  func(e *js.VM, a args) (js.Value, error) { return e.Bool(utf8.Valid(a[0].View())), nil },
	"timingSafeEqual": func(e *js.VM, a args) (js.Value, error) {
		return e.Bool(subtle.ConstantTimeCompare(a[0].View(), a[1].View()) == 1), nil
	},
}

// Install adds the functions to an object.
func Install(e *js.VM, host js.Value) error {
	for name, f := range funcs {
		call := func(_ js.Value, values []js.Value) (js.Value, error) {
			var a args
			copy(a[:], values)
			return f(e, a)
		}
		if err := host.Set(name, e.Func(name, 0, call)); err != nil {
			return err
		}
	}
	return nil
}

func encoded(text js.Value, encoding string) ([]byte, error) {
	encoder := encoders[encoding]
	if encoder == nil {
		return nil, fmt.Errorf("bytefunc: encode: no encoding %q", encoding)
	}
	wtf8, err := text.WTF8()
	if err != nil {
		return nil, err
	}
	return encoder(wtf8), nil
}

func encode(e *js.VM, a args) (js.Value, error) {
	data, err := encoded(a[0], a[1].String())
	if err != nil {
		return js.Value{}, err
	}
	return e.Bytes(data), nil
}

func write(e *js.VM, a args) (js.Value, error) {
	encoding := a[2].String()
	data, err := encoded(a[1], encoding)
	if err != nil {
		return js.Value{}, err
	}
	target := a[0].View()
	return e.Int(copy(target, truncate(data, len(target), encoding))), nil
}

func decode(e *js.VM, a args) (js.Value, error) {
	decoder := decoders[a[1].String()]
	if decoder == nil {
		return js.Value{}, fmt.Errorf("bytefunc: decode: no encoding %q", a[1].String())
	}
	return e.WTF8(decoder(a[0].View())), nil
}

func percentEncode(e *js.VM, a args) (js.Value, error) {
	data, err := encoded(a[0], "utf8")
	if err != nil {
		return js.Value{}, err
	}
	return e.WTF8(escape(data, a[1].String())), nil
}

// searchOf returns the arguments of indexOf and lastIndexOf.
func searchOf(a args) (data, part []byte, position int) {
	at, _ := a[2].Int()
	b, isByte := a[1].Int()
	data, part = a[0].View(), a[1].View()
	if isByte {
		part = []byte{byte(b)}
	}
	return data, part, int(min(max(at, 0), int64(len(data))))
}

func indexOf(e *js.VM, a args) (js.Value, error) {
	data, part, start := searchOf(a)
	if at := bytes.Index(data[start:], part); at >= 0 {
		return e.Int(start + at), nil
	}
	return e.Int(-1), nil
}

func lastIndexOf(e *js.VM, a args) (js.Value, error) {
	data, part, end := searchOf(a)
	return e.Int(bytes.LastIndex(data[:end], part)), nil
}

func swap(_ *js.VM, a args) (js.Value, error) {
	size, _ := a[1].Int()
	for group := range slices.Chunk(a[0].View(), int(size)) {
		slices.Reverse(group)
	}
	return js.Value{}, nil
}
