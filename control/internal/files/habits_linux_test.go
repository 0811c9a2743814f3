package files

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/tier"
)

// These tests make each copy with Kith, cp -r and scp -r, as a user without privileges.

const (
	sftpServer = "/usr/lib/openssh/sftp-server" // scp -D runs it in place of ssh
	plainUser  = 65534
)

// An outcome is what a copy has reported, and the data and modes in the target.
type outcome struct {
	failed bool
	report string
	files  tree
}

func needCopiers(t *testing.T) {
	needRoot(t)
	for _, program := range []string{"cp", "scp", sftpServer} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIP %s: no tool", program)
		}
	}
}

// copyWith makes a copy between new directories.
func copyWith(t *testing.T, program string, upload bool, prepare func(*rig), paths ...string) (o outcome) {
	r := newSharedRig(t, upload)
	r.server.Hidden = true // as the other programs do
	must(t, os.Chown(r.from, plainUser, -1), os.Chown(r.to, plainUser, -1))
	func() {
		must(t, syscall.Seteuid(plainUser))
		defer func() { must(t, syscall.Seteuid(0)) }()
		prepare(r)
		if program == "kith" {
			o.report = r.attempt(r.newCopy(paths...))
			o.failed = strings.Contains(o.report, "error: ") || strings.Contains(o.report, "failure: ")
			return
		}
		out, err := r.command(program, paths).CombinedOutput()
		o.report, o.failed = string(out), err != nil
	}()
	o.files = read(t, r.to)
	for name := range o.files {
		o.files[name] += fmt.Sprint(" ", stat(t, r.to, name).Mode(), " in ", stat(t, r.to, filepath.Dir(name)).Mode())
	}
	return o
}

func (r *rig) command(program string, paths []string) *exec.Cmd {
	args, from, to := []string{"-r"}, r.from+"/", r.to+"/"
	if program == "scp" {
		args = append(args, "-D", sftpServer)
		if r.upload {
			to = "b:" + to
		} else {
			from = "b:" + from
		}
	}
	for _, source := range paths[:len(paths)-1] {
		args = append(args, from+source)
	}
	return exec.Command(program, append(args, to+paths[len(paths)-1])...)
}

// compare checks that Kith leaves what cp or scp leaves, and fails only if that program does. If refusal is set,
// an error with this text is right too.
func compare(t *testing.T, prepare func(*rig), refusal string, paths ...string) {
	for _, upload := range []bool{true, false} {
		ours := copyWith(t, "kith", upload, prepare, paths...)
		var others []outcome
		equals := func(program string) bool {
			theirs := copyWith(t, program, upload, prepare, paths...)
			others = append(others, theirs)
			needsNoWrite := strings.Contains(theirs.report, "Permission denied") && !hasStaleFile(ours.files)
			return maps.Equal(ours.files, theirs.files) && (ours.failed == theirs.failed || needsNoWrite)
		}
		refused := ours.failed && refusal != "" && strings.Contains(ours.report, refusal)
		if !refused && !equals("cp") && !equals("scp") {
			t.Errorf("upload=%v:\nkith: %+v\ncp:   %+v\nscp:  %+v", upload, ours, others[0], others[1])
		}
	}
}

func hasStaleFile(files tree) bool { return !strings.HasPrefix(files["d/sub/f"], "current") }

func TestHabits_Paths(t *testing.T) {
	tier.Integration(t)
	needCopiers(t)
	prepare := func(r *rig) {
		create(r.t, r.from, tree{"f": "F", "d/f": "inner", "d/.hidden": "H", "d/sub/g": "G", "deep": "->d/sub", "lf": "->f"})
		create(r.t, r.to, tree{"file": "old", "dir/d/f": "old", "dir/sub": "/", "deep": "->dir/sub", "link": "->file"})
	}
	run := func(sources, targets string) {
		for source := range strings.SplitSeq(sources, ",") {
			for target := range strings.SplitSeq(targets, ",") {
				t.Run(source+" to "+target, func(t *testing.T) { compare(t, prepare, "", append(strings.Fields(source), target)...) })
			}
		}
	}
	run("f,d,d/.,f d", ",.,new,new/,new/.,new/x,new/../x,dir,dir//,./dir/.,dir/..,file,file/,file/.,link,deep,deep/,deep/..,deep/../x")
	run("./f,f/,f/.,d/,d//sub,d/./,d/sub/..,lf,deep,deep/,deep/.,deep/../f,none,none/../f,none f", "new,dir")
}

func TestHabits_RepeatedCopies(t *testing.T) {
	tier.Integration(t)
	needCopiers(t)
	for _, dirMode := range []fs.FileMode{0o755, 0o700, 0o555, 0o333, 0o644, 0o775 | fs.ModeSetgid, 0o777 | fs.ModeSticky} {
		for _, fileMode := range []fs.FileMode{0o666, 0o600, 0o755, 0o444, 0o200, 0} {
			for _, before := range []string{"current", "old"} {
				prepare := func(r *rig) {
					create(r.t, r.from, tree{"d/sub/f": "current", "d/new": "N"})
					createWithModes(r.t, r.to, before, map[string]fs.FileMode{"d/sub/f": fileMode})
					must(r.t, os.Chmod(r.to+"/d/sub", dirMode))
				}
				refusal := map[fs.FileMode]string{0o555: "permission denied: its directory must be writable", 0o333: "sub: permission denied"}[dirMode]
				t.Run(fmt.Sprint(dirMode, fileMode, " ", before), func(t *testing.T) { compare(t, prepare, refusal, "d", "") })
			}
		}
	}
}

// The module cache of Go and the objects of git are such trees.
func TestHabits_ReadOnlyTreeTwice(t *testing.T) {
	tier.Integration(t)
	needCopiers(t)
	prepare := func(r *rig) {
		createWithModes(t, r.from, "current", map[string]fs.FileMode{"d/sub/f": 0o444})
		must(t, os.Chmod(r.from+"/d/sub", 0o555), os.Chmod(r.from+"/d", 0o555))
	}
	compare(t, prepare, "", "d", "")
	again := func(r *rig) {
		prepare(r)
		r.copy("d", "")
	}
	if o := copyWith(t, "kith", true, again, "d", ""); o.report != "" {
		t.Errorf("the second copy has reported %q", o.report)
	}
}

// Git sets the time of an object that it needs again, and replaces its read-only commit graph.
func TestHabits_ReadOnlyFilesChange(t *testing.T) {
	tier.Integration(t)
	needRoot(t)
	for _, data := range []string{"first", "second", random(1, chunkSize+1)} {
		prepare := func(r *rig) {
			modes := map[string]fs.FileMode{"d/f": 0o444}
			createWithModes(t, r.from, "first", modes)
			r.copy("d", "")
			must(t, os.Remove(r.from+"/d/f"))
			createWithModes(t, r.from, data, modes)
			must(t, os.Chtimes(r.from+"/d/f", time.Time{}, time.Unix(1e9, 0)))
		}
		for _, upload := range []bool{true, false} {
			if o := copyWith(t, "kith", upload, prepare, "d", ""); o.report != "" || !strings.HasPrefix(o.files["d/f"], data+" -r-") {
				t.Errorf("upload=%v: the second copy has reported %q and left %.20q", upload, o.report, o.files["d/f"])
			}
		}
	}
}
