//go:build unix

package cert

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"kith/internal/tier"
)

func TestDir_SignerKeepsItsKeyWhenRootChangesThePassphraseTwice(t *testing.T) {
	tier.Integration(t)
	if os.Geteuid() != 0 {
		t.Skipf("SKIP %s: no root", t.Name())
	}
	const signer = 61234
	d := Dir{Path: must[string](t)(filepath.EvalSymlinks(t.TempDir())), ForSigner: true}
	if err := os.Chown(d.Path, signer, signer); err != nil {
		t.Fatal(err)
	}
	must[*CA](t)(d.CreateCA(CAOptions{}))
	d = must[Dir](t)(d.Unlock(""))
	for _, passphrase := range []string{"first", ""} {
		if err := d.SetPassphrase(passphrase); err != nil {
			t.Fatal(err)
		}
		info := must[os.FileInfo](t)(os.Stat(d.CAKeyPath()))
		if owner := info.Sys().(*syscall.Stat_t).Uid; owner != signer {
			t.Errorf("after SetPassphrase(%q), ca.key belongs to user %d, want %d", passphrase, owner, signer)
		}
	}
}
