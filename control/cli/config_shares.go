package cli

import (
	"encoding/json"
	"fmt"

	"kith/cluster"
	"kith/control/internal/files"
	"kith/control/internal/hang"
)

// hiddenWarnings names a withheld file of each served directory whose entry does not say whether that is intended.
func hiddenWarnings(conf *cluster.Config) (warnings []string) {
	var entries []struct{ Hidden *bool }
	if err := json.Unmarshal([]byte(conf.Text("serve")), &entries); err != nil || len(entries) != len(conf.Serve) {
		return nil // the key is not set
	}
	for i, s := range conf.Serve {
		if s.Files == "" || entries[i].Hidden != nil {
			continue
		}
		err := hang.Within(hang.SpinUpTimeout, s.Files, func() error {
			if path := files.FindHidden(s.Files); path != "" {
				return fmt.Errorf(`names that begin with a dot are withheld, such as %s; add "hidden": true to share them, `+
					`or "hidden": false if that is intended`, files.Printable(path))
			}
			return nil
		})
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("serve[%d]: %v", i, err))
		}
	}
	return warnings
}
