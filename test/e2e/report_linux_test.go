package e2e

import (
	"maps"
	"strings"
	"testing"

	"kith/internal/tier"
)

// The output goes to the disk that is running full, as the log of a setup script does.
func TestDisk_FullOutput(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	d := newDisk(t)
	for _, command := range []string{"kith init --name a", "kith certs node b -o json", "kith certs ca --dir new", "kith devp2p key --out key"} {
		d.run(": >report")
		before := d.files()
		for room := uint64(0); ; room++ {
			out, err := d.withRoom("nr_blocks", room, command+" >report")
			if err == nil {
				break
			}
			d.run(": >report") // frees its blocks
			if !strings.Contains(out, "no space left") || !maps.Equal(d.files(), before) {
				t.Fatalf("%s with %d free blocks = %v, want a full disk and no change\n%s", command, room, err, out)
			}
		}
		if report := d.files()["report"]; !strings.HasSuffix(report, "\n") {
			t.Errorf("%s has printed %q, want complete lines", command, report)
		}
	}
	if out, err := d.try("kith certs node c >/dev/full"); err == nil || !strings.Contains(out, "all files are written") {
		t.Errorf("certs node >/dev/full = %v, want an error that says that the files are written\n%s", err, out)
	}
	d.run("kith certs verify pki/c.crt")
}
