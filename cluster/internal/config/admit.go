package config

import (
	"fmt"

	"kith/internal/wholeid"
)

// maxAdmitted is the number of sessions that a relay has by default.
const maxAdmitted = 4096

// setAdmit rejects an empty list, which an unset variable produces, and which could mean all nodes or none.
func setAdmit(c *Config, v value) error {
	c.Open.Admit = nil
	if v.null() { // only the default
		return nil
	}
	texts, err := v.texts(maxAdmitted, func(text string) (string, error) {
		id, ok := wholeid.Parse(text)
		c.Open.Admit = append(c.Open.Admit, id)
		if !ok {
			return "", fmt.Errorf("entry %d is not %s; kith status shows the id", len(c.Open.Admit), wholeid.Forms)
		}
		return text, nil
	})
	if err != nil {
		return err
	}
	return rule(len(texts) > 0)
}
