package bytefunc

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"unicode/utf16"
	"unicode/utf8"
)

// encoders convert a string in WTF-8 to the bytes that it stands for. They may overwrite their argument.
var encoders = map[string]func(text []byte) []byte{
	"utf8": encodeUTF8, "utf16le": encodeUTF16, "latin1": lowBytes, "ascii": lowBytes,
	"hex": parseHex, "base64": parseBase64, "base64url": parseBase64, "percent": unescape,
}

// encodeUTF8 replaces unpaired surrogates by U+FFFD, which has the same size.
func encodeUTF8(text []byte) []byte {
	for rest := text; ; {
		at := bytes.IndexByte(rest, 0xED)
		if at < 0 {
			return text
		}
		if at+3 <= len(rest) && rest[at+1] >= 0xA0 {
			copy(rest[at:], replacement)
		}
		rest = rest[at+1:]
	}
}

// encodeUTF16 decodes short sequences itself, because package utf8 rejects surrogates.
func encodeUTF16(text []byte) []byte {
	data := make([]byte, 0, 2*len(text))
	for i := 0; i < len(text); {
		unit, size := uint16(text[i]), 1
		switch {
		case unit < utf8.RuneSelf:
		case unit < 0xE0 && i+2 <= len(text):
			unit, size = unit&0x1F<<6|uint16(text[i+1]&0x3F), 2
		case unit < 0xF0 && i+3 <= len(text):
			unit, size = unit<<12|uint16(text[i+1]&0x3F)<<6|uint16(text[i+2]&0x3F), 3
		default:
			r, n := utf8.DecodeRune(text[i:])
			high, low := utf16.EncodeRune(r)
			data = binary.LittleEndian.AppendUint16(data, uint16(high))
			unit, size = uint16(low), n
		}
		data = binary.LittleEndian.AppendUint16(data, unit)
		i += size
	}
	return data
}

// lowBytes returns the low byte of each UTF-16 code unit.
func lowBytes(text []byte) []byte {
	if isASCII(text) {
		return text
	}
	units := encodeUTF16(text)
	data := units[:len(units)/2]
	for i := range data {
		data[i] = units[2*i]
	}
	return data
}

func parseHex(text []byte) []byte {
	data, _ := hex.AppendDecode(nil, text) // Node.js also returns the bytes before the first invalid pair
	return data
}

// base64Digits maps the digits of both alphabets to the standard one, and other characters to 0.
var base64Digits = func() [256]byte {
	digits := [256]byte{'-': '+', '_': '/'}
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") {
		digits[c] = c
	}
	return digits
}()

// parseBase64 stops at the padding and ignores characters that are no digits, as Node.js does.
func parseBase64(text []byte) []byte {
	text, _, _ = bytes.Cut(text, []byte("="))
	digits := text[:0]
	for _, c := range text {
		if digit := base64Digits[c]; digit != 0 {
			digits = append(digits, digit)
		}
	}
	data, _ := base64.RawStdEncoding.AppendDecode(nil, digits) // fails only for a last digit that makes no byte
	return data
}

// unescape replaces each %XX by its byte. Other percent signs remain.
func unescape(text []byte) []byte {
	text = encodeUTF8(text)
	data := text[:0]
	for i := 0; i < len(text); i++ {
		b := [1]byte{text[i]}
		if text[i] == '%' && i+3 <= len(text) {
			if _, err := hex.Decode(b[:], text[i+1:i+3]); err == nil {
				i += 2
			}
		}
		data = append(data, b[0])
	}
	return data
}

// truncate shortens encoded text to at most size bytes, without cutting a character of UTF-8 or a unit of UTF-16.
func truncate(data []byte, size int, encoding string) []byte {
	if len(data) <= size {
		return data
	}
	switch encoding {
	case "utf8":
		for size > 0 && !utf8.RuneStart(data[size]) {
			size--
		}
	case "utf16le":
		size -= size % 2
	}
	return data[:size]
}
