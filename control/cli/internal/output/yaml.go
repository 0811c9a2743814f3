package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// toYAML converts JSON to YAML in block style, in the order of the keys. Strings remain JSON
// strings, which are valid YAML 1.2, unless they are plain words.
func toYAML(text []byte) ([]byte, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	y := &yamlWriter{in: d}
	first, err := d.Token()
	if err != nil {
		return nil, err
	}
	if err := y.value(first, 0, true); err != nil {
		return nil, err
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, fmt.Errorf("output: more than one JSON value")
	}
	return y.out.Bytes(), nil
}

type yamlWriter struct {
	in  *json.Decoder
	out bytes.Buffer
}

// value writes the value that begins with tok. If indented is set, the current line is only
// indented so far; otherwise it ends with a key and a colon.
func (y *yamlWriter) value(tok json.Token, depth int, indented bool) error {
	delim, ok := tok.(json.Delim)
	if !ok {
		if !indented {
			y.out.WriteByte(' ')
		}
		y.out.WriteString(scalar(tok) + "\n")
		return nil
	}
	if !y.in.More() {
		if !indented {
			y.out.WriteByte(' ')
		}
		y.out.WriteString(map[json.Delim]string{'{': "{}", '[': "[]"}[delim] + "\n")
	} else if !indented {
		y.out.WriteByte('\n')
	}
	for first := indented; y.in.More(); first = false {
		if !first {
			y.out.WriteString(strings.Repeat("  ", depth))
		}
		if err := y.entry(delim, depth); err != nil {
			return err
		}
	}
	_, err := y.in.Token() // the closing delimiter
	return err
}

func (y *yamlWriter) entry(delim json.Delim, depth int) error {
	tok, err := y.in.Token()
	if err != nil {
		return err
	}
	if delim == '[' {
		y.out.WriteString("- ")
		return y.value(tok, depth+1, true)
	}
	y.out.WriteString(scalar(tok) + ":")
	if tok, err = y.in.Token(); err != nil {
		return err
	}
	return y.value(tok, depth+1, false)
}

var (
	plainWord = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_./-]*$`)
	// reserved words must be quoted, because some YAML parsers read them as a boolean, null or a
	// number.
	reserved = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off|true|false|null|_+)$`)
)

func scalar(tok json.Token) string {
	switch v := tok.(type) {
	case nil:
		return "null"
	case string:
		if plainWord.MatchString(v) && !reserved.MatchString(v) {
			return v
		}
		quoted, _ := marshal(v, "") // never fails for a string
		return strings.TrimSuffix(string(quoted), "\n")
	}
	return fmt.Sprint(tok)
}
