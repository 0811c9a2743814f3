package config

import (
	"encoding/json"
	"strings"
)

// Schema returns a JSON schema (draft 2020-12) of configurations.
func Schema() []byte {
	type object = map[string]any
	properties, open := object{}, object{}
	var required []string
	var none []any // one of the required keys
	for _, k := range table() {
		if name, ok := strings.CutPrefix(k.Name, openPrefix); ok {
			open[name] = k.schema()
			continue
		}
		properties[k.Name] = k.schema()
		if k.Required {
			required = append(required, k.Name)
			none = append(none, object{"required": []string{k.Name}})
		}
	}
	properties[openSection] = object{
		"description": "an open network, which any node may join; without certificates the node is in no cluster",
		"type":        []string{"object", "null"}, "additionalProperties": false, "properties": open,
	}
	onlyOpen := object{
		"required": []string{openSection}, "properties": object{openSection: object{"type": "object"}},
		"not": object{"anyOf": none},
	}
	inCluster := []object{{"required": required}, {"required": []string{"invitation"}}, {"required": []string{"invitation_file"}}}
	out, err := json.MarshalIndent(object{
		"$schema": "https://json-schema.org/draft/2020-12/schema", "title": "kith configuration",
		"type": "object", "additionalProperties": false, "properties": properties,
		"anyOf": []any{object{"anyOf": inCluster}, onlyOpen},
	}, "", "  ")
	if err != nil {
		panic(err) // impossible: only texts and numbers
	}
	return append(out, '\n')
}

func (k Key) schema() map[string]any {
	text := map[string]any{"type": "string"}
	texts := map[string]any{"type": "array", "items": text}
	s := map[string]any{"description": k.Meaning + "; " + k.rule}
	switch k.Type {
	case "text":
		s["type"] = "string"
	case "number", "boolean":
		s["type"] = k.Type
	case "whole number":
		s["type"] = "integer"
	case "text or list of texts":
		s["anyOf"] = []any{text, texts, map[string]any{"type": "null"}}
	case "object of lists of texts":
		s["type"], s["additionalProperties"] = "object", texts
	case "object of objects":
		access := map[string]any{"publish": texts, "subscribe": texts}
		if k.Open {
			delete(access, "subscribe")
		}
		s["type"], s["additionalProperties"] = "object", map[string]any{"type": "object", "additionalProperties": false, "properties": access}
	case "list of 3 whole numbers":
		s["type"], s["items"], s["minItems"], s["maxItems"] = "array", map[string]any{"type": "integer", "minimum": 0, "maximum": 65535}, 3, 3
	default:
		s["type"] = "array"
	}
	if t, ok := s["type"]; ok {
		s["type"] = []any{t, "null"}
		if k.Null == refused {
			s["type"] = []any{t}
		}
	}
	if k.Max != 0 {
		s["minimum"], s["maximum"] = k.Min, k.Max
		if k.Zero != refused {
			s["minimum"] = 0
		}
	}
	if k.Default != "" && k.Null != refused {
		s["default"] = json.RawMessage(k.Default)
	}
	return s
}
