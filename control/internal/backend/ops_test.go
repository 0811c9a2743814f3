package backend_test

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"reflect"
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
	table := "| operation | method | arguments | result |\n|---|---|---|---|\n"
	for _, op := range operationTable() {
		table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", op.Name, op.Method, argumentsOf(t, op.Func.Args), op.Doc)
	}
	for _, op := range programs.FrameOperations {
		table += fmt.Sprintf("| `%s` | none | %s | %s |\n", op.Name, argumentsOf(t, op.Func.Args), op.Doc)
	}
	checkGenerated(t, "operations", table)
}

func argumentsOf(t *testing.T, args reflect.Type) string {
	var names []string
	for field := range args.Fields() {
		name := field.Tag.Get("json")
		if name == "" || name == "do" || strings.Contains(name, ",") || field.Anonymous {
			t.Errorf("%v: the json tag of %s must be the name of the argument", args, field.Name)
		}
		names = append(names, "`"+name+"`")
	}
	return strings.Join(names, ", ")
}

// checkGenerated compares a table with the text between its two marks in the manual.
func checkGenerated(t *testing.T, mark, table string) {
	t.Helper()
	const page = "../../../docs/reference/LOCAL.md"
	text, err := os.ReadFile(page)
	begin, end := "<!-- "+mark+" -->\n", "<!-- /"+mark+" -->"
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
		t.Errorf("the %s of docs/reference/LOCAL.md are out of date; run: go test ./control/internal/backend -update", mark)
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
