package load

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Stack translates the positions in the engine's stack traces to the source files. Other text
// remains unchanged.
func (l *Loader) Stack(text string) string {
	if !strings.Contains(text, "at ") {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimLeft(line, " \t"), "at ") {
			lines[i] = l.mapFrame(line)
		}
	}
	return strings.Join(lines, "\n")
}

// framePosition matches ":line" or ":line:column" at the end of a line, possibly in parentheses.
var framePosition = regexp.MustCompile(`:(\d{1,9})(?::(\d{1,9}))?\)?\s*$`)

// mapFrame translates "at file:1:2" or "at name (file:1:2)".
func (l *Loader) mapFrame(line string) string {
	at := framePosition.FindStringSubmatchIndex(line)
	if at == nil {
		return line
	}
	s := l.sourceIn(line[:at[0]])
	if s == nil {
		return line
	}
	row, _ := strconv.Atoi(line[at[2]:at[3]]) // at most nine digits
	column, end := 1, at[3]
	if at[4] >= 0 {
		column, _ = strconv.Atoi(line[at[4]:at[5]])
		end = at[5]
	}
	row, column = s.originalPosition(row, column)
	return fmt.Sprintf("%s:%d:%d%s", line[:at[0]], row, column, line[end:])
}

// sourceIn returns the file whose path is at the end of text. It tries all positions, because
// function names and paths can contain spaces and parentheses.
func (l *Loader) sourceIn(text string) *Source {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range len(text) {
		if i > 0 && (text[i-1] == ' ' || text[i-1] == '(') {
			if s := l.sources[text[i:]]; s != nil {
				return s
			}
		}
	}
	return nil
}

// originalPosition translates a position in the code that the engine runs to the source file.
func (s *Source) originalPosition(line, column int) (int, int) {
	if line == 1 {
		column = max(column-s.head, 1)
	}
	if s.mappings != nil {
		if row, col, ok := s.mappings.find(line, column); ok {
			return row, col
		}
	}
	return line, column
}

// mappings are the sorted mappings of a source map with one source. An invalid map is used up to
// the first error.
type mappings []mapping

// A mapping connects a position in the compiled code with one in the source. All numbers start at
// 0.
type mapping struct {
	line, column int32
	fromLine     int32 // -1 if the code has no source
	fromColumn   int32
}

// find returns the source position for a compiled one. Here numbers start at 1.
func (m mappings) find(line, column int) (fromLine, fromColumn int, ok bool) {
	if line < 1 || line > math.MaxInt32 || column > math.MaxInt32 {
		return 0, 0, false
	}
	at := mapping{line: int32(line - 1), column: int32(max(column, 1) - 1)}
	i, exact := slices.BinarySearchFunc(m, at, func(a, b mapping) int {
		return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(a.column, b.column))
	})
	if !exact && i > 0 && m[i-1].line == at.line {
		i-- // the mapping that begins before the position
	}
	if i == len(m) || m[i].line != at.line || m[i].fromLine < 0 {
		return 0, 0, false
	}
	return int(m[i].fromLine) + 1, int(m[i].fromColumn) + 1, true
}

// parseMappings parses the mappings of a source map (ECMA-426). Lines end with ";" and segments
// with ",". A segment has 1, 4 or 5 numbers: column, source file, source line, source column, name.
// Each is the difference to the previous number of its kind; columns start at 0 in each line.
func parseMappings(text string) mappings {
	m := make(mappings, 0, strings.Count(text, ",")+1)
	var line, column, source, fromLine, fromColumn int64
	for len(text) > 0 {
		switch text[0] {
		case ';':
			line, column, text = line+1, 0, text[1:]
			continue
		case ',':
			text = text[1:]
			continue
		}
		var fields [5]int64
		n := 0
		for len(text) > 0 && text[0] != ',' && text[0] != ';' {
			v, rest, ok := parseVLQ(text)
			if !ok || n == len(fields) {
				return m
			}
			fields[n], text = v, rest
			n++
		}
		column += fields[0]
		source, fromLine, fromColumn = source+fields[1], fromLine+fields[2], fromColumn+fields[3]
		one := mapping{line: int32(line), column: int32(column), fromLine: -1}
		if n >= 4 && source == 0 {
			one.fromLine, one.fromColumn = int32(fromLine), int32(fromColumn)
		}
		if n == 2 || n == 3 || !inRange(line, column, fromLine, fromColumn) || (len(m) > 0 && !m[len(m)-1].notAfter(one)) {
			return m
		}
		m = append(m, one)
	}
	return m
}

func (a mapping) notAfter(b mapping) bool {
	return a.line < b.line || (a.line == b.line && a.column <= b.column)
}

func inRange(all ...int64) bool {
	for _, v := range all {
		if v < 0 || v > math.MaxInt32 {
			return false
		}
	}
	return true
}

const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// parseVLQ parses a number. Each base64 digit has five bits, the lowest first, and a sixth bit if
// more digits follow. The lowest bit of the number is its sign.
func parseVLQ(text string) (v int64, rest string, ok bool) {
	for shift := 0; len(text) > 0 && shift <= 30; shift += 5 { // 35 bits are sufficient for all valid positions
		digit := strings.IndexByte(digits, text[0])
		if digit < 0 {
			return 0, "", false
		}
		text = text[1:]
		v |= int64(digit&31) << shift
		if digit&32 != 0 {
			continue
		}
		if v&1 != 0 {
			return -(v >> 1), text, true
		}
		return v >> 1, text, true
	}
	return 0, "", false
}
