package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/accesslog"
	"kith/port"
)

// The file cannot be written, which must affect neither calls nor the callback.
func TestAccessLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		check := func(err, want error) {
			t.Helper()
			if !errors.Is(err, want) {
				t.Fatalf("error = %v, want %v", err, want)
			}
		}
		c := clustertest.Start(t, func(n *cluster.Node) {
			if n.Name != "db" {
				return
			}
			n.Allow = map[uint16][]string{0: {"ann"}}
			n.AccessLog = t.TempDir()
			n.OnAccess = func(e cluster.AccessEvent) {
				got = append(got, fmt.Sprintf("%s %s %s %d %d/%d", e.Event, e.Member, e.Service, e.Count, e.BytesIn, e.BytesOut))
			}
			offerWeb(t, n, "x")
			ignore := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
			check(errors.Join(n.Handle(1, "send", port.Send, ignore), n.Handle(2, "dgram", port.Unreliable, ignore)), nil)
		}, "db", "ann", "bob")
		db, ann, bob := c.Node("db"), c.Node("ann"), c.Node("bob")

		conn, _, err := dialWeb(t, ann, "@web")
		check(err, nil)
		_, err = io.WriteString(conn, "abc")
		check(err, nil)
		for range 3 {
			_, err = ann.Service("web").Request(t.Context(), nil)
			check(errors.Join(err, ann.Service("send").Send(t.Context(), nil)), nil)
		}
		time.Sleep(time.Second)
		client, err := ann.ConnectTo(t.Context(), "db", 2)
		check(err, nil)
		check(client.Send(t.Context(), nil), nil)
		_, _, err = dialWeb(t, bob, "@web")
		check(err, port.ErrNotAllowed)
		_, err = bob.ConnectTo(t.Context(), "db", 1)
		check(err, port.ErrNotAllowed)
		time.Sleep(time.Second)
		db.SetAllow(0, nil)
		db.RecordAccess(cluster.AccessEvent{Event: "read", Member: "a\nb", Service: "own"})

		if all := db.Problems(); !slices.ContainsFunc(all, func(p cluster.NodeProblem) bool { return strings.Contains(p.Title, "access log") }) {
			t.Errorf("Problems = %+v, want one about the access log", all)
		}
		db.Close()
		want := []string{
			"accepted ann web 0 0/0", "refused bob web 1 0/0", "refused bob send 1 0/0", "refused ann web 1 0/0", "closed ann web 0 3/4",
			"read a?b own 0 0/0", "requests ann web 3 0/0", "requests ann send 3 0/0", "requests ann dgram 1 0/0",
		}
		if !slices.Equal(got, want) {
			t.Errorf("events:\n%q, want\n%q", got, want)
		}
	})
}

// A conversion ignores tags.
func TestAccessLog_EventHasTheJSONOfTheFile(t *testing.T) {
	for field := range reflect.TypeFor[cluster.AccessEvent]().Fields() {
		if want := reflect.TypeFor[accesslog.Entry]().FieldByIndex(field.Index).Tag; field.Tag != want {
			t.Errorf("%s has the tag %s, want %s", field.Name, field.Tag, want)
		}
	}
}
