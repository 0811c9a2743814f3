package cli

import (
	"fmt"

	"kith/control/internal/admin"
	"kith/internal/safetext"
)

type eventsCmd struct{}

func (eventsCmd) Help() string {
	return `
Prints events until Ctrl-C: members of the cluster that join, leave, are suspected or fail, and
peers of the open network that connect or disconnect.

Example:

    kith events
    kith events -o json
`
}

func (eventsCmd) Run(a *app, client *admin.Client) error {
	for e, err := range client.Events(a.ctx) {
		if err != nil {
			return err
		}
		if err := a.Line(e, func() string { return eventLine(e) }); err != nil {
			return err
		}
	}
	return nil
}

func eventLine(e admin.Event) string {
	line := e.Time.Local().Format("15:04:05.000") + "  " + safetext.Line(e.Text, 4000) // has names from other nodes
	if e.Missed > 0 {
		line += fmt.Sprintf("  (%s before this one were lost)", plural(e.Missed, "event"))
	}
	return line
}
