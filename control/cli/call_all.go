package cli

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/safetext"
)

// needService rejects a flag for calls to a group unless the target is a service.
func (m message) needService(flag string) error {
	if _, ok := m.target().Service(); !ok {
		return fmt.Errorf("%s needs @NAME, the name of a service, instead of a peer and a port", flag)
	}
	return nil
}

// A memberReply is a line of kith call --all in JSON. It has one of Text, Base64 and Error.
type memberReply struct {
	Schema int `json:"schema"`
	admin.MemberReply
	Text   *string `json:"text,omitempty"`
	Base64 []byte  `json:"base64,omitempty"`
}

// callAll prints the replies of all members of a service as they arrive.
func callAll(ctx context.Context, a *app, client *admin.Client, service string, data []byte, timeout time.Duration) error {
	var all, failed int
	err := client.CallAll(ctx, service, data, timeout, func(r *admin.MemberReply) error {
		if all++; r.Error != nil {
			failed++
		}
		return printReply(a, r)
	})
	const hint = "kith members shows the states of the members"
	switch {
	case err != nil || failed == 0:
		return err
	case failed == all:
		return exit.Errorf(exit.Failed, hint, "@%s: the call has failed at every member", service)
	}
	return exit.Errorf(exit.Partly, hint, "@%s: the call has failed at %d of %d members", service, failed, all)
}

// printReply begins each line with the name of the member, so that a reply cannot pass for that of another one.
func printReply(a *app, r *admin.MemberReply) error {
	doc, text := memberReply{Schema: admin.Schema, MemberReply: *r}, string(r.Data)
	switch doc.Data = nil; {
	case r.Error != nil && a.IsTable():
		a.Note("kith: warning: %s", admin.WithAppCode(safetext.Line(r.Error.Message, 2000), r.Error.AppCode))
		return nil
	case r.Error != nil:
	case utf8.ValidString(text):
		doc.Text = &text
	default:
		doc.Base64 = r.Data
	}
	return a.Line(doc, func() string {
		prefix := safetext.Line(r.Name, 64) + ": "
		return prefix + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n"+prefix)
	})
}
