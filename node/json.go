package node

import (
	"encoding/json"
)

// A Text is a Node that is saved as one string, as in the JSON and TOML files of go-ethereum. In JSON, a Node
// itself is an object with all its fields.
type Text struct{ *Node }

// MarshalText returns the node's record if it has one, and otherwise the text of String. It is empty for nil.
func (t Text) MarshalText() ([]byte, error) {
	switch {
	case t.Node == nil:
		return []byte{}, nil
	case t.Record != nil:
		return t.Record.MarshalText()
	}
	return []byte(t.String()), nil
}

// UnmarshalText parses the text like Parse. An empty one is nil.
func (t *Text) UnmarshalText(text []byte) (err error) {
	t.Node = nil
	if len(text) > 0 {
		t.Node, err = Parse(string(text))
	}
	return err
}

// MarshalJSON writes the text of MarshalText. Unlike that, it also applies to a Record that is not addressable,
// such as one in a map.
func (r Record) MarshalJSON() ([]byte, error) {
	text, err := r.MarshalText()
	if err != nil {
		return nil, err
	}
	return json.Marshal(string(text))
}
