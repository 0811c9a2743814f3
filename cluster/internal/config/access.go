package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"kith/internal/access"
)

const providersRule = `must be {"name of a service, or * for all that are not listed": [names in certificates, in which * stands for any characters]}`

// allow reads the names for each port, with 0 for all others, and for each service.
func (r *reader) allow(entries []field) {
	c := r.config
	c.Allow = make(map[uint16][]string)
	for _, e := range entries {
		text := strings.TrimPrefix(e.key, "allow.")
		e.key = "allow." + excerpt([]byte(text))
		number, err := strconv.ParseUint(text, 10, 16)
		isNumber := err == nil && text == fmt.Sprint(number) && number > 0
		switch _, twice := c.Allow[uint16(number)]; {
		case strings.HasPrefix(text, "@"):
			r.serviceList(&c.AllowServices, e, text[1:], access.CheckService)
		case !isNumber && text != "*":
			r.reject(e, `must be for a port number from 1 to 65535, for "@NAME" or for "*"`)
		case twice:
			r.reject(e, "is set twice")
		default:
			c.Allow[uint16(number)] = r.names(e, r.warn)
		}
	}
}

func (r *reader) providers(entries []field) {
	for _, e := range entries {
		name := strings.TrimPrefix(e.key, "providers.")
		e.key = "providers." + excerpt([]byte(name))
		r.serviceList(&r.config.Providers, e, name, access.CheckProvided)
	}
}

// serviceList adds the list for a service. Its mistakes are errors, because no release has accepted such a list.
func (r *reader) serviceList(lists *map[string][]string, e field, name string, check func(string) error) {
	if err := check(name); err != nil {
		r.reject(e, err.Error())
		return
	}
	for other := range *lists {
		if access.Fold(other) == access.Fold(name) {
			r.reject(e, "is set twice; letter case does not count")
			return
		}
	}
	if *lists == nil {
		*lists = make(map[string][]string)
	}
	(*lists)[name] = r.names(e, r.reject)
}

// names reads a list of members, and passes its mistakes to report.
func (r *reader) names(e field, report func(field, string)) []string {
	names, err := value(e.raw).texts(maxEntries, func(s string) (string, error) { return s, rule(len(s) <= maxCertName) })
	if err != nil {
		r.reject(e, fmt.Sprintf("must be a list of at most %d %s; [] accepts no member", maxEntries, certNames))
	}
	reportMistakes(e, names, report)
	return names
}

func reportMistakes(e field, names []string, report func(field, string)) {
	for _, name := range names {
		if err := access.CheckName(name); err != nil {
			report(e, err.Error())
		}
	}
}

// warnOfDiscardedRules names the access rules of an earlier layer that a later one does not repeat. A layer replaces
// the whole key, so a rule for one port can open all others.
func (r *reader) warnOfDiscardedRules(earlier, later field) {
	if !slices.Contains([]string{"allow", "allow_topics", "providers"}, later.key) {
		return
	}
	before, _ := decode[map[string]any](earlier.raw) // anything but an object has no rules
	after, _ := decode[map[string]any](later.raw)
	var lost []string
	for key, list := range before {
		if !reflect.DeepEqual(list, after[key]) {
			lost = append(lost, key)
		}
	}
	if len(lost) > 0 {
		slices.Sort(lost)
		r.warn(earlier, fmt.Sprintf("the rules for %s have no effect, because %s replaces the whole key; keep all rules in one place",
			excerpt([]byte(strings.Join(lost, ", "))), cmp.Or(later.origin, "a later layer")))
	}
}
