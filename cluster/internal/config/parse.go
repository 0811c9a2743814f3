package config

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"kith/internal/textfile"
)

// A field is one value of a configuration, as written.
type field struct {
	origin   string // name of the layer
	line     int
	key      string // with its place: "phi_threshold", "open.listen", "serve[0].port"
	raw      []byte // not empty; not checked yet, may not even be JSON
	declared *Key   // the row of the key; nil until merge has found it
}

// maxConfig limits the bytes of a layer.
const maxConfig = 1 << 20

func (r *reader) parse(l Layer) []field {
	data := textfile.Decode(l.Data)
	p := parser{r: r, field: field{origin: l.Name}, line: 1}
	if len(data) > maxConfig {
		p.reject(0, "", "", "a configuration must have at most 1 MiB")
		return nil
	}
	for line := range bytes.Lines(data) {
		if !utf8.Valid(line) {
			p.reject(p.line, "", "", "the text must be UTF-8; save the file in this encoding")
			return nil
		}
		p.line++
	}
	p.line, p.rest = 1, uncomment(data)
	if line := pastedKey(p.rest); line > 0 {
		p.reject(line, "", "", "a private key must be in a file of its own; the configuration has only its path")
		return nil
	}
	switch p.next() {
	case '{':
	case 0:
		p.reject(p.line, "", "", "the configuration is empty")
		return nil
	default:
		p.reject(p.line, "", excerpt(p.rest), "a configuration must be an object: {\"key\": value, …}")
		return nil
	}
	fields := p.fields()
	if p.next() != 0 {
		p.reject(p.line, "", excerpt(p.rest), "nothing may follow the closing }")
	}
	return fields
}

func (r *reader) split(f field) []field {
	p := parser{r: r, field: f, line: f.line, rest: f.raw}
	return p.fields()
}

// A parser splits the text of an object or a list into its fields. Unlike encoding/json it
// continues after a syntax error, to report all problems at once. Each step removes at least one
// byte from rest, so parsing always terminates.
type parser struct {
	r     *reader
	field field // the object or list
	line  int   // of rest[0]
	rest  []byte
	// secretLine is that of the last key for a passphrase or token. With a wrong quote, a part of its
	// value looks like the next key.
	secretLine int
}

// reject reports a problem. key is relative to the object.
func (p *parser) reject(line int, key, value, rule string) {
	if line > 0 && line == p.secretLine && !namesSecret(key) {
		key, value = "", ""
	}
	p.r.add(Problem{p.field.origin, line, p.place(key), value, rule})
}

// place returns the full name of a key, or that of the object if key is empty.
func (p *parser) place(key string) string {
	switch {
	case p.field.key == "":
		return key
	case key == "":
		return p.field.key
	}
	return p.field.key + "." + key
}

func (p *parser) skip(n int) {
	p.line += bytes.Count(p.rest[:n], []byte{'\n'})
	p.rest = p.rest[n:]
}

// next skips white space and returns the following byte, 0 at the end.
func (p *parser) next() byte {
	p.skip(len(p.rest) - len(bytes.TrimLeft(p.rest, " \t\r\n")))
	if len(p.rest) == 0 {
		return 0
	}
	return p.rest[0]
}

// fields splits the object or list that rest begins with. What follows it stays in rest.
func (p *parser) fields() (all []field) {
	end, part := byte('}'), "key"
	if p.rest[0] == '[' {
		end, part = ']', "value"
	}
	p.skip(1)
	for len(p.r.problems) < maxProblems {
		switch p.next() {
		case 0:
			p.reject(p.line, "", "", "the closing "+string(end)+" is missing")
			return all
		case end:
			p.skip(1)
			return all
		case ',':
			p.reject(p.line, "", "", "a "+part+" is missing before the comma")
			p.skip(1)
			continue
		}
		f, ok := field{origin: p.field.origin, line: p.line}, true
		if end == ']' {
			f.key = fmt.Sprintf("%s[%d]", p.field.key, len(all))
		} else {
			f.key, ok = p.key()
		}
		if namesSecret(f.key) {
			p.secretLine = p.line
		}
		if ok {
			f.raw = p.word("")
			all = append(all, f)
		}
		p.comma(end)
	}
	return all
}

// key removes a key and its colon, and returns the full name of the key. It reports whether a value
// follows.
func (p *parser) key() (name string, ok bool) {
	line, key := p.line, ""
	word := p.word(":")
	if strings.Trim(string(word), "0123456789") == "" && p.next() != ':' {
		p.reject(line, "", excerpt(word), "a key must follow the comma; a decimal number has a point")
		return "", false
	}
	if json.Unmarshal(word, &key) != nil {
		key = string(bytes.Trim(word, "'"))
		if line == p.secretLine && strings.Contains(key, "@") { // PASSWORD@HOST:PORT would become an unknown key
			p.reject(line, "", "", "special characters in the password of a URL must be written as %XX")
			return "", false
		}
		p.reject(line, excerpt(word), "", "a key must be a text in double quotes")
	}
	if p.next() != ':' {
		p.reject(line, excerpt([]byte(key)), "", "a colon and a value must follow")
		return key, false
	}
	p.skip(1)
	switch p.next() {
	case 0, ',', '}', ']':
		p.reject(line, excerpt([]byte(key)), "", "the value is missing")
		return "", false
	}
	if p.field.key != "" {
		key = p.field.key + "." + key // not place: an empty key does not mean the object
	}
	return key, true
}

func (p *parser) comma(end byte) {
	switch c := p.next(); c {
	case ',':
		line := p.line
		p.skip(1)
		if p.next() == end {
			p.reject(line, "", "", "there must be no comma before the closing "+string(end))
		}
	case end, 0:
	default:
		p.reject(p.line, "", excerpt(beginning(p.rest)), "a comma is missing before this")
		if c == '}' || c == ']' {
			p.skip(1)
		}
	}
}

// word removes one value: a string, an object, a list, or the text up to white space, a comma, a
// closing bracket or a byte of stop.
func (p *parser) word(stop string) []byte {
	n := 0
	switch p.rest[0] {
	case '"', '\'':
		n = quoted(p.rest)
	case '{', '[':
		n = bracketed(p.rest)
	default:
		if n = bytes.IndexAny(p.rest, " \t\r\n,}]"+stop); n < 0 {
			n = len(p.rest)
		}
		n = max(n, 1)
	}
	w := p.rest[:n]
	p.skip(n)
	return w
}

// quoted returns the length of the string that b begins with, with its quotes. A string that is not
// closed ends with its line, or before that with the first escaped quote that was probably meant to
// close it, as in "C:\kith\",.
func quoted(b []byte) int {
	meant := 0
	for i := 1; i < len(b); i++ {
		switch b[i] {
		case '\\':
			i++
			if meant == 0 && i < len(b) && b[i] == b[0] && endsValue(b[i+1:]) {
				meant = i + 1
			}
		case b[0]:
			return i + 1
		case '\n':
			return cmp.Or(meant, i)
		}
	}
	return cmp.Or(meant, len(b))
}

// endsValue reports whether a value can end before rest.
func endsValue(rest []byte) bool {
	rest = bytes.TrimLeft(rest, " \t\r")
	return len(rest) == 0 || bytes.IndexByte([]byte(",}]\n"), rest[0]) >= 0
}

func bracketed(b []byte) int {
	depth := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			i += quoted(b[i:]) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(b)
}

// uncomment replaces // and /* */ comments, and the white space that web pages and documents have
// between words, by spaces. This keeps all line numbers.
func uncomment(data []byte) []byte {
	out := bytes.Clone(data)
	for i := 0; i < len(out); i++ {
		end := ""
		switch {
		case out[i] >= utf8.RuneSelf:
			if r, n := utf8.DecodeRune(out[i:]); unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' {
				copy(out[i:i+n], "   ")
			}
			continue
		case out[i] == '"':
			i += quoted(out[i:]) - 1
			continue
		case bytes.HasPrefix(out[i:], []byte("//")):
			end = "\n"
		case bytes.HasPrefix(out[i:], []byte("/*")):
			end = "*/"
		default:
			continue
		}
		n := len(out) - i
		if at := bytes.Index(out[i+2:], []byte(end)); at >= 0 {
			n = 2 + at + len(end)
		}
		for j := range out[i : i+n] {
			if out[i+j] != '\n' {
				out[i+j] = ' '
			}
		}
		i += n - 1
	}
	return out
}
