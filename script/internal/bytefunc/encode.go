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

// nextRune is utf8.DecodeRune for WTF-8.
func nextRune(text []byte) (r rune, size int) {
	if text[0] == 0xED && len(text) >= 3 {
		return 0xD000 | rune(text[1]&0x3F)<<6 | rune(text[2]&0x3F), 3
	}
	return utf8.DecodeRune(text)
}

// encodeUTF8 replaces unpaired surrogates by U+FFFD, which has the same size.
func encodeUTF8(text []byte) []byte {
	for rest := text; ; {
		at := bytes.IndexByte(rest, 0xED)
		if at < 0 {
			return text
		}
		r, size := nextRune(rest[at:])
		if utf16.IsSurrogate(r) {
			copy(rest[at:], replacement)
		}
		rest = rest[at+size:]
	}
}

func encodeUTF16(text []byte) []byte {
	data := make([]byte, 0, 2*len(text))
	for i := 0; i < len(text); {
		r, size := rune(text[i]), 1
		if r >= utf8.RuneSelf {
			r, size = nextRune(text[i:])
		}
		if r > 0xFFFF {
			high, low := utf16.EncodeRune(r)
			data = binary.LittleEndian.AppendUint16(data, uint16(high))
			r = low
		}
		data = binary.LittleEndian.AppendUint16(data, uint16(r))
		i += size
	}
	return data
}

// lowBytes returns the low byte of each UTF-16 code unit. Node.js also reads digits in this way.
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
	data, _ := hex.AppendDecode(nil, lowBytes(text)) // Node.js also returns the bytes before the first invalid pair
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
	text, _, _ = bytes.Cut(lowBytes(text), []byte("="))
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
