package command

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kith/port"
)

// headerPrefix keeps a caller from setting any other variable, such as PATH.
const headerPrefix = "KITH_HEADER_"

var underscores = strings.NewReplacer("-", "_", ".", "_")

// withHeader replaces the variables of a header in env, so that a program never mistakes inherited ones for the caller's.
func withHeader(env []string, h port.Header) ([]string, error) {
	env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, headerPrefix) })
	keys := make(map[string]string, len(h)) // by variable
	for _, key := range slices.Sorted(maps.Keys(h)) {
		name := headerPrefix + strings.ToUpper(underscores.Replace(key))
		if other, taken := keys[name]; taken { // an entry that a gateway has passed on could replace one that it has checked
			return nil, fmt.Errorf("the headers %.64q and %.64q would be the same variable; send only one of them", other, key)
		}
		keys[name] = key
		env = append(env, name+"="+h[key])
	}
	return env, nil
}
