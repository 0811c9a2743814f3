# The commands, scripts and Python programs on the release's pages, as its tests TestDocs_… type them. Those tests run the
# kith on the PATH. The one that they leave out parses command lines, as flags.sh does.
enter_examples
extract "$work/release/control/cli" control/cli cli :TestDocs_ ':TestDocs_(CommandLines|ReportExitedProcess)$'
cat >control/cli/main_test.go <<'END'
package cli

import (
	"os"
	"regexp"
	"testing"

	"released/support/proctest"
)

func TestMain(m *testing.M) { os.Exit(proctest.Run(m)) }

// The release's own test of these blocks uses its internal packages.
func TestDocs_ReplaceCA(t *testing.T) {
	const id = "docs/CERTIFICATES.md#replace-the-ca"
	script := example(t, "docs/CLUSTERS.md#without-invitations") + "cd ../one\n" +
		example(t, id) + example(t, id+":2") + example(t, id+":3") +
		"kith certs verify pki/a.crt ../two/pki/b.crt && ! kith certs verify --ca pki/ca.pem pki/old/a.crt"
	runExample(t, script, regexp.MustCompile(`(?s)a\.crt +ok.*b\.crt +ok`), false)
}
END

# The release's test installs the client by copying it.
cp -R "$new/python/src/kith" examples/python
sed -i 's/(pythonDir, "kith.py")/(pythonDir, "kith")/; s/"cp " + safetext.Quote(client)/"cp -R " + safetext.Quote(client)/' control/cli/*_test.go
go_tests -parallel 8 ./control/cli
