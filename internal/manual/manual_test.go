package manual

import (
	"slices"
	"strings"
	"testing"
)

func TestPage(t *testing.T) {
	page := Page{Path: "docs/A.md", Text: strings.ReplaceAll(`# Use 'kith up'
[here](#next), [there](../B.md#b), [elsewhere](https://example.org/)
'''sh
# a comment, and f[T](x)
'''
'''text
a diagram
'''
1. In a list:
   '''json
   {}
   '''
## Next
'''
no language
'''
`, "'", "`")}
	anchors, examples := page.Parse()
	if want := []string{"#use-kith-up", "#next"}; !slices.Equal(anchors, want) {
		t.Errorf("anchors = %q, want %q", anchors, want)
	}
	if want := []Example{
		{"docs/A.md#use-kith-up", "sh", "# a comment, and f[T](x)\n"},
		{"docs/A.md#use-kith-up:2", "json", "   {}\n"},
		{"docs/A.md#next", "", "no language\n"},
	}; !slices.Equal(examples, want) {
		t.Errorf("examples = %q, want %q", examples, want)
	}
	if got, want := page.Links(), []Link{{"docs/A.md", "#next"}, {"B.md", "#b"}}; !slices.Equal(got, want) {
		t.Errorf("Links() = %q, want %q", got, want)
	}
}

func TestFind_Missing(t *testing.T) {
	if text, err := Find("README.md#nothing"); err == nil {
		t.Errorf("Find = %q, want an error", text)
	}
}
