package files

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// hiddenRig serves a directory whose own name is hidden.
func hiddenRig(t *testing.T, upload bool) *rig {
	share, local := filepath.Join(t.TempDir(), ".share"), t.TempDir()
	create(t, share, tree{
		"public": "public", "sub/public": "public", "to-sub": "->sub",
		".notes.part": secret, ".env": secret, "..env.part": secret, ".git/config": secret, ".dir.part/file": secret, "sub/.netrc": secret,
		"to-env": "->.env", "to-link": "->to-env", "to-git": "->.git", "sub/to-config": "->../to-git/config",
		"to-missing": "->.missing", ".to-sub": "->sub", "by-git": "->.git/../public",
	})
	must(t, os.Link(share+"/.env", share+"/ENV~1")) // like a short name
	if upload {
		return newRigIn(t, upload, local, share)
	}
	return newRigIn(t, upload, share, local)
}

func TestHidden_DirectRequests(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		r = hiddenRig(t, r.upload)
		create(t, r.from, tree{"new": "new"})
		before := read(t, r.to)
		for _, path := range []string{
			".notes.part", ".env", ".missing", "..env.part", ".git", ".git/", ".git/config", ".git/missing", ".git/../public", ".dir.part/file",
			"sub/.netrc", "to-sub/.netrc", "sub/../.env", "to-env", "to-link", "to-git", "to-git/config", "sub/to-config",
			"to-missing", ".to-sub/public", "by-git", "\u200c.env", "ENV~1",
		} {
			paths := []string{path, "copy"}
			if r.upload {
				paths = []string{"new", path}
			}
			r.want(r.newCopy(paths...), errHidden.Error())
			if got, err := r.list(path); err == nil || err.Error() != errHidden.Error() {
				t.Errorf("List(%q) = %v, %v", path, got, err)
			}
		}
		check(t, r.to, before)
	})
}

func TestHidden_List(t *testing.T) {
	r := hiddenRig(t, false)
	entries, err := r.list("")
	must(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	if want := []string{"public", "sub", "to-sub"}; !slices.Equal(slices.Sorted(slices.Values(names)), want) {
		t.Errorf("List = %q, want %q", names, want)
	}
	r.copy("to-sub/../sub/./public", "copy")
}

func TestHidden_Tree(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		all := tree{"a/index.html": "public", "a/.env": secret, "a/.git/HEAD": secret}
		create(t, r.from, all)
		c := r.newCopy("a", "")
		got := r.attempt(c)
		if want := "error: b:a/.env: " + errHidden.Error() + "\nerror: b:a/.git: " + errHidden.Error(); got != want {
			t.Errorf("the copy has reported\n%s\nwant\n%s", got, want)
		}
		check(t, r.to, tree{"a/index.html": "public"})
		if !c.Progress.IsTree.Load() {
			t.Error("IsTree = false, want true")
		}

		r.server.Hidden = true
		r.copy("a", "")
		check(t, r.to, all)
	})
}

func TestHidden_SenderIgnoresRefusals(t *testing.T) {
	r := hiddenRig(t, true)
	before := read(t, r.to)
	var entries []any
	for _, name := range []string{".env", ".git", ".new", "..env.part", ".dir.part", "ENV~1"} {
		same := message{Op: opSame, RawName: []byte(name), Size: int64(len(secret)), Time: &unixTime{1}}
		entries = append(entries, file(name, "new"), link(name, "public"), dir(name, file("config", "new")), same)
	}
	r.play(message{Op: opUpload}, dir(Contents, append(entries, dir(".new.part"), file("fine", "new"))...), message{Op: opDone})
	before["fine"] = "new"
	check(t, r.to, before)

	ask := func(name string) message { return message{Op: opAsk, RawName: []byte(name), Size: 100} }
	answers := r.play(message{Op: opUpload}, ask(".env"), ask("\xff.env"), ask("to-env"),
		message{Op: opAskDir, RawName: []byte(".git")}, ask("config"), message{Op: opDone})
	if strings.Contains(answers, `"sum"`) || strings.Count(answers, opHave) != 4 {
		t.Errorf("the answers about hidden files are %s, want four without a checksum", answers)
	}
}

func TestHidden_PartialFilesOfOtherNames(t *testing.T) {
	for _, name := range []string{"a", "\xe9", "\xe9.txt", "\xe9\u200c.txt", strings.Repeat("é", 127)} {
		if isHidden(partialName(name)[1:]) && partialName(name) != "..part" {
			t.Errorf("the partial file of %q may be that of a hidden file", name)
		}
	}
}

func TestFindHidden(t *testing.T) {
	at := filepath.Join(t.TempDir(), ".share")
	create(t, at, tree{"a/b/public": "", "a/.copy.part": ""})
	if got := FindHidden(at); got != "" {
		t.Errorf("FindHidden = %q, want none", got)
	}
	create(t, at, tree{"a/b/.env": ""})
	if got, want := FindHidden(at), filepath.Join(at, "a", "b", ".env"); got != want {
		t.Errorf("FindHidden = %q, want %q", got, want)
	}
}
