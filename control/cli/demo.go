package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"kith/control/cli/internal/demo"
	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

type demoCmd struct {
	For time.Duration `help:"How long to run (default: until Ctrl-C)." placeholder:"DURATION"`
}

func (demoCmd) Help() string {
	return `
Starts three processes that form a cluster on this machine. They find each other and exchange
messages; one is killed and comes back. A page for your browser shows all this. Then two more
processes meet in an open network. All processes and files are removed at the end.

Example:

    kith demo
    kith demo --for 20s
`
}

func (c demoCmd) Validate() error {
	if c.For < 0 {
		return errors.New("--for must not be negative")
	}
	return nil
}

func (c *demoCmd) Run(a *app) error {
	surviveClosedOutput()
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	ctx := a.ctx
	if c.For > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.For)
		defer cancel()
	}
	d := &demo.Demo{Program: program, Out: a.stdout, Color: a.Color, MembersTable: demoTable(a.Color)}
	return exit.With(d.Run(ctx), exit.Failed, "")
}

// demoTable returns the function that formats the members. It omits the columns that would make the
// table too wide.
func demoTable(color bool) func([]admin.Member) string {
	return func(members []admin.Member) string {
		t := membersTable(members)
		for i := range t.Columns {
			t.Columns[i].Wide = t.Columns[i].Wide || slices.Contains([]string{"GEN", "CARRIER", "HEALTH", "KITH", "SERVICES"}, t.Columns[i].Name)
		}
		var b strings.Builder
		p := &output.Printer{Out: &b, Notes: &b, Format: output.Tables, Color: color}
		if err := p.Print(nil, func() *output.Table { return t }); err != nil {
			return err.Error()
		}
		return b.String()
	}
}
