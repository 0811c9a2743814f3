package bytefunc

import (
	"encoding/binary"
	"unicode/utf8"
)

// decoders convert bytes to a string for js.VM.WTF8. They may return their argument, but do not modify it.
// The engine has its own functions for hex and base64.
var decoders = map[string]func(data []byte) []byte{
	"utf8": decodeUTF8, "utf16le": decodeUTF16, "ascii": decodeASCII,
	"latin1":       singleBytes(nil),
	"windows-1252": singleBytes([]rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")),
}

func isASCII(data []byte) bool {
	var bits uint64
	for ; len(data) >= 8; data = data[8:] {
		bits |= binary.LittleEndian.Uint64(data)
	}
	for _, b := range data {
		bits |= uint64(b)
	}
	return bits&0x8080808080808080 == 0
}

func decodeASCII(data []byte) []byte {
	text := make([]byte, len(data))
	for i, b := range data {
		text[i] = b & 0x7F
	}
	return text
}

// singleBytes returns a decoder for Latin-1 in which special replaces the first characters from 0x80 on.
func singleBytes(special []rune) func(data []byte) []byte {
	return func(data []byte) []byte {
		if isASCII(data) {
			return data
		}
		text := make([]byte, 0, 2*len(data))
		for _, b := range data {
			r := rune(b)
			if i := int(b - 0x80); i < len(special) {
				r = special[i]
			}
			text = appendUnit(text, r)
		}
		return text
	}
}

// decodeUTF16 keeps unpaired surrogates, and ignores an odd byte at the end.
func decodeUTF16(data []byte) []byte {
	text := make([]byte, 0, len(data)/2*3)
	for ; len(data) >= 2; data = data[2:] {
		text = appendUnit(text, rune(binary.LittleEndian.Uint16(data)))
	}
	return text
}

// appendUnit is utf8.AppendRune for a UTF-16 code unit, which may be a surrogate.
func appendUnit(text []byte, r rune) []byte {
	switch {
	case r < 0x80:
		return append(text, byte(r))
	case r < 0x800:
		return append(text, 0xC0|byte(r>>6), 0x80|byte(r)&0x3F)
	}
	return append(text, 0xE0|byte(r>>12), 0x80|byte(r>>6)&0x3F, 0x80|byte(r)&0x3F)
}

// escape replaces the bytes of set, and all except printable ASCII, by %XX.
func escape(data []byte, set string) []byte {
	const digits = "0123456789ABCDEF"
	var inSet [256]bool
	for _, b := range []byte(set) {
		inSet[b] = true
	}
	text := make([]byte, 0, len(data))
	for _, b := range data {
		if b < ' ' || b > '~' || inSet[b] {
			text = append(text, '%', digits[b>>4], digits[b&0xF])
		} else {
			text = append(text, b)
		}
	}
	return text
}

const replacement = "\uFFFD"

// decodeUTF8 decodes data as the WHATWG Encoding Standard requires: each maximal incomplete
// sequence becomes one U+FFFD. A byte order mark remains.
func decodeUTF8(data []byte) []byte {
	if utf8.Valid(data) {
		return data
	}
	text := make([]byte, 0, len(data))
	for len(data) > 0 {
		r, n := utf8.DecodeRune(data)
		if r == utf8.RuneError && n == 1 {
			n = brokenLen(data)
		}
		text = utf8.AppendRune(text, r)
		data = data[n:]
	}
	return text
}

// brokenLen returns the length, at least 1, of the incomplete sequence at the start of data. Table
// 3-7 of the Unicode Standard lists the valid second bytes.
func brokenLen(data []byte) int {
	low, high, size := byte(0x80), byte(0xBF), 0
	switch c := data[0]; {
	case c >= 0xC2 && c <= 0xDF:
		size = 2
	case c >= 0xE0 && c <= 0xEF:
		size = 3
	case c >= 0xF0 && c <= 0xF4:
		size = 4
	default:
		return 1
	}
	switch data[0] {
	case 0xE0:
		low = 0xA0
	case 0xED:
		high = 0x9F
	case 0xF0:
		low = 0x90
	case 0xF4:
		high = 0x8F
	}
	n := 1
	for ; n < min(size, len(data)) && data[n] >= low && data[n] <= high; n++ {
		low, high = 0x80, 0xBF
	}
	return n
}
