package files

import (
	"strings"
	"testing"
)

func TestCopy_EmptyInputKeepsData(t *testing.T) {
	r := newRig(t, true)
	create(t, r.to, tree{"backup": "precious", "link": "->backup", "blank": ""})
	create(t, r.from, tree{"empty": ""})
	fromNothing := func(target string) *Copy {
		c := r.newCopy("-", target)
		c.Input = strings.NewReader("")
		return c
	}
	r.want(fromNothing("backup"), "b:backup keeps its data", "copy an empty file")
	r.want(fromNothing("link"), "b:link keeps its data")
	r.want(fromNothing("blank"))
	r.want(fromNothing("new"))
	want := tree{"backup": "precious", "link": "->backup", "blank": "", "new": ""}
	check(t, r.to, want)

	r.copy("empty", "backup")
	want["backup"] = ""
	check(t, r.to, want)
}

func TestCopy_RefusalKeepsPartialFile(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d": "new"})
		before := tree{"d": "/", ".d.part": "mine"}
		create(t, r.to, before)
		r.want(r.newCopy("d", ""), errDirectory.Error())
		check(t, r.to, before)
	})
}

func TestCopy_MissingDirectoryHasNextStep(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"f": "new"})
		for _, target := range []string{"nodir/", "nodir/f"} {
			r.want(r.newCopy("f", target), "create the directory first")
		}
	})
}

func TestCopy_WithholdsLocalFiles(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"pki/node.key": "theirs", "notes": "public"})
		local, want := r.from, tree{"pki": "/", "notes": "public"}
		if !r.upload {
			local, want = r.to, tree{"pki/node.key": "ours", "notes": "public"}
			create(t, r.to, tree{"pki/node.key": "ours"})
		}
		guarded := func(paths ...string) *Copy {
			c := r.newCopy(paths...)
			c.Withheld = []string{local + "/pki/node.key"}
			return c
		}
		r.want(guarded(".", ""), "node.key: "+errWithheld.Error())
		check(t, r.to, want)

		if named := guarded("pki/node.key", "pki/node.key"); r.upload {
			r.want(named)
		} else {
			r.want(named, "choose another target")
		}
	})
}
