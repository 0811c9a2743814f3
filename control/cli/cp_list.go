package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"kith/control/cli/internal/output"
	"kith/control/internal/exit"
	"kith/control/internal/files"
)

// listFiles prints what is at a member.
func listFiles(a *app, dial dialFiles, at place) error {
	conn, err := dial(a.ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(a.ctx, func() { conn.Close() })()
	all, err := files.List(conn, at.path)
	if err != nil {
		return exit.With(fmt.Errorf("%s: %w", at, cmp.Or(a.ctx.Err(), err)), exit.Failed, "")
	}
	slices.SortFunc(all, func(a, b files.Entry) int { return cmp.Compare(a.Name, b.Name) })
	doc := struct {
		Schema int           `json:"schema"`
		Files  []files.Entry `json:"files"`
	}{schema, slices.Concat([]files.Entry{}, all)}
	return a.Print(doc, func() *output.Table {
		table := &output.Table{Columns: output.Columns("FILE", "SIZE")}
		for _, e := range all {
			if e.Folder {
				table.Row(files.Printable(e.Name)+"/", "")
			} else {
				table.Row(files.Printable(e.Name), formatBytes(e.Size))
			}
		}
		return table
	})
}
