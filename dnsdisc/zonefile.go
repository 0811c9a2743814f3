package dnsdisc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// parseFile returns the TXT records of a zone file that may belong to a list, at most one per name.
// The names are absolute if the file has an $ORIGIN line.
func parseFile(data string) (map[string]string, error) {
	entries, err := splitEntries(data)
	if err != nil {
		return nil, err
	}
	names := make(map[string]string)
	origin, name := "", rootName
	for _, e := range entries {
		words := e.words
		if len(words) == 2 && strings.EqualFold(words[0].text, "$ORIGIN") {
			origin = words[1].text
			continue
		}
		if !e.indented {
			name, words = words[0].text, words[1:]
		}
		if text := txtValue(words); isListText(text) {
			names[absolute(name, origin)] = text
		}
	}
	return names, nil
}

func absolute(name, origin string) string {
	switch {
	case origin == "" || strings.HasSuffix(name, "."):
		return name
	case name == rootName:
		return origin
	}
	return name + "." + origin
}

// A zoneEntry is a line of a zone file, or several that parentheses join (RFC 1035, section 5.1).
type zoneEntry struct {
	line     int  // the number of the first
	indented bool // it has the name of the previous entry
	open     int  // parentheses that are not closed yet
	inQuotes bool // the last quoted word is not closed
	words    []word
}

// A word is a part of an entry, without its escapes. Quoted words may contain spaces.
type word struct {
	text   string
	quoted bool
}

// splitEntries returns the entries that have words.
func splitEntries(data string) (entries []zoneEntry, err error) {
	var e zoneEntry
	number := 0
	for line := range strings.Lines(data) {
		number++
		if e.open == 0 {
			e = zoneEntry{line: number, indented: line[0] == ' ' || line[0] == '\t'}
		}
		if !e.addLine(strings.TrimRight(line, "\r\n")) {
			return nil, fmt.Errorf("line %d: a parenthesis is closed that was not opened", number)
		}
		if e.open == 0 && len(e.words) > 0 {
			entries = append(entries, e)
		}
	}
	if e.inQuotes {
		return nil, fmt.Errorf("line %d: the file is truncated: it ends within quotes", number)
	}
	if e.open > 0 {
		return nil, fmt.Errorf("line %d: a parenthesis is not closed", e.line)
	}
	return entries, nil
}

// addLine adds the words before the comment. It returns false if the line closes too many parentheses.
func (e *zoneEntry) addLine(line string) bool {
	for line != "" && line[0] != ';' && e.open >= 0 {
		var w word
		switch line[0] {
		case ' ', '\t', '\r':
			line = line[1:]
		case '(':
			e.open++
			line = line[1:]
		case ')':
			e.open--
			line = line[1:]
		case '"':
			w.text, line = cutWord(line[1:], `"`)
			w.quoted = true
			e.inQuotes = line == ""
			e.words = append(e.words, w)
			line = strings.TrimPrefix(line, `"`)
		default:
			w.text, line = cutWord(line, " \t\r;\"()")
			e.words = append(e.words, w)
		}
	}
	return e.open >= 0
}

// cutWord returns the text before the first of the delimiters that is not escaped, and the rest of the line.
func cutWord(line, delimiters string) (text, rest string) {
	var b []byte
	for line != "" && strings.IndexByte(delimiters, line[0]) < 0 {
		c, size := firstByte(line)
		b = append(b, c)
		line = line[size:]
	}
	return string(b), line
}

// firstByte decodes the escapes \DDD, a decimal number, and \X, which is X without a special meaning.
func firstByte(text string) (c byte, size int) {
	if text[0] != '\\' || len(text) == 1 {
		return text[0], 1
	}
	if len(text) >= 4 {
		if n, err := strconv.ParseUint(text[1:4], 10, 8); err == nil {
			return byte(n), 4
		}
	}
	return text[1], 2
}

// txtValue returns the text of a TXT record, or "" for another record. The words are those after
// the name. Quoted strings are joined directly, other words by spaces, because the specification's
// own zone file has texts without quotes.
func txtValue(words []word) string {
	i := slices.IndexFunc(words[:min(len(words), 3)], func(w word) bool { return !w.quoted && strings.EqualFold(w.text, "TXT") })
	if i < 0 {
		return ""
	}
	var b strings.Builder
	for _, w := range words[i+1:] {
		if !w.quoted && b.Len() > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(w.text)
	}
	return b.String()
}
