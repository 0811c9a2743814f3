package cli

import (
	"strconv"

	"github.com/alecthomas/kong"

	"kith/control/cli/internal/output"
	"kith/control/internal/exit"
)

// commandGroups has the headings for the tag group in cli, whose fields decide the order.
var commandGroups = kong.Groups{
	"start":    "Start and stop:",
	"inspect":  "Inspect a running node:",
	"services": "Offer and use services:",
	"topics":   "Publish and subscribe:",
	"setup":    "Manage invitations, certificates and configurations:",
	"open":     "Work with open networks:",
	"other":    "Other commands:",
}

type helpCmd struct {
	Topic []string `arg:"" optional:"" complete:"command" help:"A command, or exit-codes (default: the list of all commands)."`
}

func (helpCmd) Help() string {
	return `
Lists all commands. With a command, it shows the same as --help, and with exit-codes the meaning of each exit code.

Example:

    kith help exit-codes
    kith help certs node
`
}

func (c *helpCmd) Run(a *app, parsed *kong.Context) error {
	if len(c.Topic) == 0 {
		return printAllCommands(parsed.Kong)
	}
	if len(c.Topic) != 1 || c.Topic[0] != "exit-codes" {
		return a.execute(append(c.Topic, "--help"))
	}
	type row struct {
		Code    exit.Code `json:"code"`
		Meaning string    `json:"meaning"`
	}
	doc := struct {
		Schema int   `json:"schema"`
		Codes  []row `json:"exit_codes"`
	}{Schema: schema}
	t := &output.Table{Columns: output.Columns("CODE", "MEANING")}
	for _, m := range exit.Meanings {
		doc.Codes = append(doc.Codes, row(m))
		t.Row(strconv.Itoa(int(m.Code)), m.Meaning)
	}
	return a.Print(doc, func() *output.Table { return t })
}
