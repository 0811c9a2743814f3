package statefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/node"
)

func id(n byte) node.ID { return node.ID{n, 31: 1} }

func member(n byte, hosts ...string) *node.Node { return &node.Node{ID: id(n), Hosts: hosts} }

func full() State {
	return State{
		Node: id(1), Generation: 1701161221917, HasLists: true,
		Peers: []*node.Node{member(2, "10.0.0.2:38080", "[2001:db8::2]:38080"), member(3, "c.example:1")},
		Gone:  []Gone{{time.Unix(1701161200, 0), []byte("signed")}},
	}
}

// Later versions must be able to read this format.
func TestState_Append(t *testing.T) {
	s := full()
	const want = `kith state 1
node 4uQeVj5tqViQh7yWWGStvkEG1Zmhx6uasJtWCJziofN
generation 1701161221917
peer kith://8opHzTAnfzRpPEx21XtnrVTX28YQuCpAjcn1PczScKi@10.0.0.2:38080,[2001:db8::2]:38080
peer kith://CiDwVBFgWV9E5MvXWoLgnEgn2hK7rJikbvfWavzAQz4@c.example:1
gone 1701161200 c2lnbmVk
`
	got := s.Append(nil)
	if body, _ := cutLastLine(got); string(body) != want {
		t.Errorf("Append =\n%s\nwant\n%s", got, want)
	}
	if back, err := Parse(got); err != nil || !back.Equal(&s) {
		t.Errorf("Parse(Append) = %+v, %v; want %+v", back, err, s)
	}
}

func TestParse(t *testing.T) {
	withSum := func(lines string) string { return lines + "sum " + sum([]byte(lines)) + "\n" }
	head := fmt.Sprintf("%snode %s\ngeneration 7\n", title, id(1))
	const enode = "enode://79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8@127.0.0.1:1"
	for name, test := range map[string]struct {
		text string
		want uint64 // generation; 0 means an error
	}{
		"first version":            {"1701161221917\n", 1701161221917},
		"unknown line":             {withSum(head + "moon full\n"), 7},
		"empty":                    {"", 0},
		"garbage":                  {"x", 0},
		"number too high":          {"9223372036854775807", 0},
		"negative number":          {"-1", 0},
		"number and more":          {"1701161221917" + strings.Repeat("\n", 60), 0},
		"format 2":                 {withSum(strings.Replace(head, "1", "2", 1)), 0},
		"truncated":                {withSum(head)[:len(head)+9], 0},
		"no final newline":         {strings.TrimSuffix(withSum(head), "\n"), 0},
		"one digit changed":        {strings.Replace(withSum(head), "generation 7", "generation 8", 1), 0},
		"no sum":                   {head, 0},
		"no node":                  {withSum(title + "generation 7\n"), 0},
		"no generation":            {withSum(fmt.Sprintf("%snode %s\n", title, id(1))), 0},
		"peer of an open network":  {withSum(head + "peer " + enode + "\n"), 7},
		"peer without an id":       {withSum(head + "peer kith://10.0.0.1:1\n"), 7},
		"peer at an invalid host":  {withSum(head + fmt.Sprintf("peer kith://%s@10.0.0.256:1\n", id(2))), 7},
		"gone without a time":      {withSum(head + "gone x c2lnbmVk\n"), 0},
		"gone with invalid base64": {withSum(head + "gone 7 ?\n"), 0},
		"too many peers":           {withSum(head + strings.Repeat(fmt.Sprintf("peer %s\n", member(2, "a:1")), MaxPeers+1)), 7},
		"too large":                {withSum(head + strings.Repeat("x\n", MaxFile/2)), 0},
	} {
		s, err := Parse([]byte(test.text))
		if s.Generation != test.want || (err == nil) != (test.want != 0) {
			t.Errorf("%s: Parse = generation %d, %v; want %d", name, s.Generation, err, test.want)
		}
	}
}

// Members choose their own addresses, which must not make the file unreadable.
func TestState_AppendSkipsInvalidPeers(t *testing.T) {
	s, want := full(), full()
	s.Peers = append(s.Peers, member(4, "x\ngeneration 9:1"), member(5, "a,b:1"), member(6), &node.Node{Hosts: []string{"a:1"}}, member(7, "no port", "ok:1"))
	want.Peers = append(want.Peers, member(7, "ok:1"))
	s.Gone = append(s.Gone, Gone{time.Unix(7, 0), make([]byte, MaxWords)}) // too large together with the first one
	for range MaxPeers {
		s.Peers = append(s.Peers, member(8, "h:1"))
	}
	got, err := Parse(s.Append(nil))
	if err != nil || len(got.Peers) != MaxPeers {
		t.Fatalf("Parse(Append) has %d peers, %v; want %d", len(got.Peers), err, MaxPeers)
	}
	got.Peers = got.Peers[:len(want.Peers)]
	if !got.Equal(&want) {
		t.Errorf("Parse(Append) = %+v, want %+v", got, want)
	}
}

func TestReadWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.key.state")
	if got, err := Read(path, id(1)); err != nil || !got.Equal(new(State)) {
		t.Errorf("Read without a file = %+v, %v; want the zero State", got, err)
	}
	s := full()
	write := func(s State) {
		t.Helper()
		if err := Write(path, &s); err != nil {
			t.Fatal(err)
		}
	}
	write(s)
	if got, err := Read(path, id(1)); err != nil || !got.Equal(&s) {
		t.Errorf("Read = %+v, %v; want %+v", got, err, s)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode = %v, %v; want 0600", info.Mode(), err)
	}
	older := s
	older.Generation--
	older.Peers = older.Peers[:1]
	write(older)
	if got, err := Read(path, id(1)); err != nil || got.Generation != s.Generation || len(got.Peers) != 1 {
		t.Errorf("Read after Write with a lower generation = %+v, %v; want the higher generation and one peer", got, err)
	}
	if err := Write(filepath.Join(dir, "no", "such"), &s); err == nil {
		t.Error("Write into a missing directory succeeds")
	}
}

func TestRead_RenamesFileOfAnotherNode(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.key.state")
	s := full()
	for i := 1; i <= 2; i++ {
		if err := Write(path, &s); err != nil {
			t.Fatal(err)
		}
		got, err := Read(path, id(2))
		damage, ok := errors.AsType[*DamageError](err)
		if !ok || !got.Equal(&State{Peers: s.Peers, HasLists: true}) || damage.Aside != fmt.Sprintf("%s.bad%d", path, i) {
			t.Fatalf("Read = %+v, %v; want only the peers, and a DamageError", got, err)
		}
		if b, err := os.ReadFile(damage.Aside); err != nil || string(b) != string(s.Append(nil)) {
			t.Errorf("the renamed file has %q, %v", b, err)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("files = %v, %v; want the two renamed ones", files, err)
	}
}

func FuzzParse(f *testing.F) {
	s := full()
	f.Add(s.Append(nil))
	s = withURLs()
	f.Add(s.Append(nil))
	f.Add([]byte("1701161221917\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		body, _ := cutLastLine(b)
		for _, text := range [][]byte{b, fmt.Appendf(slices.Clone(body), "sum %s\n", sum(body))} { // the second has a correct sum
			s, err := Parse(text)
			if err != nil || s.Node.IsZero() {
				continue
			}
			if again, err := Parse(s.Append(nil)); err != nil || !again.Equal(&s) {
				t.Errorf("Parse(Append) of %q = %+v, %v; want %+v", text, again, err, s)
			}
		}
	})
}

// A device, pipe or directory is neither read nor renamed.
func TestRead_OnlyRegularFiles(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "state")
	if err := os.Symlink(os.DevNull, link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{link, dir} {
		if _, err := Read(path, id(1)); err == nil {
			t.Errorf("Read(%s) succeeds", path)
		}
		if err := Write(path, &State{Node: id(1), Generation: 7}); err == nil {
			t.Errorf("Write(%s) succeeds", path)
		}
		if _, err := os.Lstat(path + ".bad1"); err == nil {
			t.Errorf("%s was renamed", path)
		}
	}
}
