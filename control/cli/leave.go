package cli

import (
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/deadline"
)

type leaveCmd struct{}

func (leaveCmd) Help() string {
	return `
Stops the running node. It first notifies the other nodes, which then list it as left. The command returns when
the process of the node has exited. The node keeps its certificate, so kith up starts it again; kith certs
revoke removes a member permanently. kith down is another name for this command.

Example:

    kith leave
    kith --node c leave
`
}

func (leaveCmd) Run(a *app, client *admin.Client) error {
	status, err := client.Status(a.ctx)
	if err != nil {
		return err
	}
	if _, err := admin.Ask[struct{}](a.ctx, client, "POST", "leave", nil); err != nil {
		return err
	}
	if err := awaitExit(a, client, status); err != nil {
		return err
	}
	doc := struct {
		Schema int    `json:"schema"`
		ID     string `json:"id"`
		Name   string `json:"name"`
		Left   bool   `json:"left"`
	}{schema, status.ID, status.Name, true}
	return a.Line(doc, func() string { return admin.Label(status.Name, status.SPIFFEID, status.ID) + " has left" })
}

// awaitExit waits until the process has exited and its addresses can be used again, which takes at
// most four seconds longer than its calls may.
func awaitExit(a *app, client *admin.Client, left admin.Status) error {
	drain := max(time.Duration(left.DrainTimeout)*time.Millisecond, admin.DrainTimeout)
	for end := time.Now().Add(drain + 6*time.Second); time.Now().Before(end); {
		now, err := client.Status(a.ctx)
		if exit.CodeOf(err) == exit.NoNode || (err == nil && now.PID != left.PID) {
			return nil
		}
		if !deadline.Sleep(a.ctx, 20*time.Millisecond) {
			return a.ctx.Err()
		}
	}
	return exit.Errorf(exit.Partly, "kith status",
		"%s has left, but its process %d is still running", left.Name, left.PID)
}
