package errcode

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The manual explains each script code, and the npm package translates socket codes to script codes as the table does.
func TestTable_OtherPlacesAgree(t *testing.T) {
	want := func(file, text string) {
		t.Helper()
		if content, err := os.ReadFile("../../" + file); err != nil || !strings.Contains(string(content), text) {
			t.Errorf("%s lacks %s (%v)", file, text, err)
		}
	}
	for _, row := range Table {
		if row.Socket == "EFAILED" || !strings.HasPrefix(row.Script, "ERR_") {
			continue
		}
		want("docs/JAVASCRIPT.md", "`"+row.Script+"`")
		want("npm/src/p2pnat/errors.ts", fmt.Sprintf("%s: %q", row.Socket, row.Script))
	}
}
