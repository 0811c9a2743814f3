package backend_test

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/backend"
	"kith/control/internal/programs"
)

func operationTable() []admin.Operation { return new(backend.Backend).Operations(nil) }

func TestOperations_AreRecorded(t *testing.T) {
	text, err := os.ReadFile(responsesFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range operationTable() {
		for _, request := range []string{op.Method + " /v1/" + op.Name, fmt.Sprintf(`do {"do":%q`, op.Name)} {
			if !strings.Contains(string(text), "\n"+request) {
				t.Errorf("%s has no line that begins with %s", responsesFile, request)
			}
		}
	}
}

func TestOperations_Manual(t *testing.T) {
	public := "| operation | method | arguments | result |\n|---|---|---|---|\n"
	own := "| operation | arguments | result |\n|---|---|---|\n"
	add := func(name, method string, args reflect.Type, doc string) {
		publicArgs, ownArgs := argumentsOf(t, args)
		public += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, method, strings.Join(publicArgs, ", "), doc)
		if ownArgs != nil {
			own += fmt.Sprintf("| `%s` | %s | as in the reference |\n", name, strings.Join(ownArgs, ", "))
		}
	}
	for _, op := range operationTable() {
		add(op.Name, op.Method, op.Func.Args, op.Doc)
	}
	for _, op := range programs.FrameOperations {
		if op.Own {
			own += fmt.Sprintf("| `%s` | %s | %s |\n", op.Name, strings.Join(slices.Concat(argumentsOf(t, op.Func.Args)), ", "), op.Doc)
		} else {
			add(op.Name, "none", op.Func.Args, op.Doc)
		}
	}
	checkGenerated(t, "docs/reference/LOCAL.md", public)
	checkGenerated(t, "docs/internals/CLIENTS.md", own)
}

// argumentsOf returns the quoted names of the arguments for all clients, and of those for Kith's own.
func argumentsOf(t *testing.T, args reflect.Type) (public, own []string) {
	for field := range args.Fields() {
		name := field.Tag.Get("json")
		if name == "" || name == "do" || strings.Contains(name, ",") || field.Anonymous {
			t.Errorf("%v: the json tag of %s must be the name of the argument", args, field.Name)
		}
		if field.Tag.Get("own") == "true" {
			own = append(own, "`"+name+"`")
		} else {
			public = append(public, "`"+name+"`")
		}
	}
	return public, own
}

// checkGenerated compares a table of operations with the text between its two marks on a page.
func checkGenerated(t *testing.T, name, table string) {
	t.Helper()
	page := "../../../" + name
	text, err := os.ReadFile(page)
	begin, end := "<!-- operations -->\n", "<!-- /operations -->"
	before, rest, _ := strings.Cut(string(text), begin)
	got, after, found := strings.Cut(rest, end)
	switch {
	case !found:
		t.Fatal(errors.Join(err, fmt.Errorf("%s lacks %s", page, end)))
	case *update:
		if err := os.WriteFile(page, []byte(before+begin+table+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != table:
		t.Errorf("the operations of %s are out of date; run: go test ./control/internal/backend -update", name)
	}
}

// A timeout may be longer than the default.
func TestCall_LongTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		began := time.Now()
		got := r.run("POST /v1/call?peer=b&port=4&timeout=61m")[0]
		if took := time.Since(began); !strings.HasPrefix(got, "504 ") || took != 61*time.Minute {
			t.Errorf("the answer after %v is %s, want 504 after 61m", took, got)
		}
	})
}

// The Client of the command uses the names and arguments of the table.
func TestOperations_Client(t *testing.T) {
	_, b := startPair(t)
	do(t, b, `{"do":"ready","timeout":600000}`, nil)
	serve(t, b, `{"do":"serve","port":7,"name":"upper","mode":"request"}`, upper)
	c, ctx := admin.Open(b.socket), t.Context()
	defer c.Close()
	if m, err := c.Members(ctx); err != nil || len(m.Members) != 2 {
		t.Errorf("Members = %+v, %v", m, err)
	}
	if m, err := c.Past(ctx); err != nil || len(m.Members) != 0 {
		t.Errorf("Past = %+v, %v", m, err)
	}
	if o, err := admin.Query[admin.Observers](ctx, c, "observers", url.Values{"peer": {"a"}}); err != nil || o.Member.Name != "a" {
		t.Errorf("Observers = %+v, %v", o, err)
	}
	if p, err := c.Ports(ctx, admin.NetCluster, "a"); err != nil || len(p.Ports) != 0 {
		t.Errorf("Ports = %+v, %v", p, err)
	}
	if p, err := admin.Query[admin.Peers](ctx, c, "peers", url.Values{"net": {"open"}}); err == nil {
		t.Errorf("Peers of the open network = %+v", p)
	}
	if p, err := c.Ping(ctx, admin.Target{Peer: "a"}, time.Minute); err != nil || p.Name != "a" {
		t.Errorf("Ping = %+v, %v", p, err)
	}
	if _, err := admin.Ask[struct{}](ctx, c, "POST", "leave", nil); err != nil {
		t.Errorf("Leave = %v", err)
	}
}
