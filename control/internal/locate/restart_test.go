package locate

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

// answerAt creates the file of a node that has this status, and returns the node as a command finds it.
func answerAt(t *testing.T, path string, status admin.Status) *knownNode {
	t.Helper()
	s, err := listenAt(path, "")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(status) // the client reports a missing answer
	})}
	go server.Serve(s)
	t.Cleanup(func() { server.Close() })
	n, err := knownAt(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func memberStatus(id, name string, cas ...string) admin.Status {
	s := admin.Status{Network: admin.NetCluster, ID: id, CertifiedName: name}
	for _, key := range cas {
		s.Trusts = append(s.Trusts, admin.TrustedCA{Key: key})
	}
	return s
}

func TestSuccessorAt(t *testing.T) {
	const otherNode = "belongs to another node"
	member, open := memberStatus("1", "web", "ca"), admin.Status{Network: admin.NetOpen, ID: "1"}
	for name, test := range map[string]struct {
		old, next admin.Status
		otherUser bool
		rejected  string
	}{
		"a new key and a further CA": {old: member, next: memberStatus("2", "web", "new", "ca")},
		"another name":               {old: member, next: memberStatus("1", "db", "ca"), rejected: otherNode},
		"another CA":                 {old: member, next: memberStatus("1", "web", "new"), rejected: otherNode},
		"another network":            {old: open, next: member, rejected: otherNode},
		"the same key":               {old: open, next: open},
		"another key":                {old: open, next: admin.Status{Network: admin.NetOpen, ID: "2"}, rejected: otherNode},
		"another user":               {old: member, next: member, otherUser: true, rejected: "belongs to another user"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(socketDir(t), "node.token")
			old := answerAt(t, path, test.old)
			if next, _ := old.successorAt(t.Context(), path); next != nil {
				t.Error("the program at the port of the old file is a successor")
			}
			answerAt(t, path, test.next)
			if test.otherUser {
				old.file.owners[1]++
			}
			if next, rejected := old.successorAt(t.Context(), path); rejected != test.rejected || (next == nil) != (rejected != "") {
				t.Errorf("successorAt = %v, %q, want the reason %q", next, rejected, test.rejected)
			}
		})
	}
}

func TestMovedSuccessor(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", socketDir(t))
	if err := os.Mkdir(Dir(), 0o700); err != nil {
		t.Fatal(err)
	}
	old := answerAt(t, PathIn(Dir(), "old"), memberStatus("old-id", "web", "ca"))
	replica := memberStatus("replica-id", "web", "ca")
	replica.StartedBeside = []string{filepath.Base(old.file.path)}
	answerAt(t, PathIn(Dir(), "replica"), replica)
	if next := old.movedSuccessor(t.Context()); next != nil {
		t.Errorf("the successor is %s, want none", next.status.ID)
	}
	answerAt(t, PathIn(Dir(), "next"), memberStatus("next-id", "web", "ca"))
	if next := old.movedSuccessor(t.Context()); next == nil || next.status.ID != "next-id" {
		t.Errorf("the successor is %v, want next-id", next)
	}
}

func TestOutlast_WaitsForAMinute(t *testing.T) {
	path := filepath.Join(socketDir(t), "node.token")
	node := answerAt(t, path, memberStatus("1", "web", "ca"))
	stop := exit.Errorf(exit.NoNode, "", "the node has stopped")
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := node.outlast(context.Background(), func() {}, func(_ *admin.Client, begun func()) error {
			begun()
			return stop
		})
		if took := time.Since(began); took != time.Minute || !errors.Is(err, stop) || !strings.Contains(err.Error(), "has not returned") {
			t.Errorf("outlast = %v after %v, want the end of the node after a minute", err, took)
		}
	})
}
