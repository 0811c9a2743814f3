package admin

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"testing"

	"kith/internal/header"
)

// What the node accepts of a query, the Client sends in a form that the node reads in the same way.
func FuzzHeaderParams(f *testing.F) {
	for _, seed := range []string{"", "header=a=b", "header=a%3D%20b%3Dc&header=d=", "header=a", "header=a=1&header=a=2", "header=A=%00"} {
		f.Add(seed)
	}
	read := func(query string) (context.Context, error) {
		return withHeaderParams(&http.Request{URL: &url.URL{RawQuery: query}}, true)
	}
	f.Fuzz(func(t *testing.T, query string) {
		ctx, err := read(query)
		if err != nil {
			return
		}
		params := url.Values{}
		if err := addHeaderParams(ctx, params); err != nil {
			t.Fatalf("the Client refuses the header of %q: %v", query, err)
		}
		again, err := read(params.Encode())
		if err != nil {
			t.Fatalf("%q is sent as %q: %v", query, params.Encode(), err)
		}
		want, _ := header.In(ctx).Entries()
		if got, _ := header.In(again).Entries(); !maps.Equal(got, want) {
			t.Fatalf("%q has the entries %q, which arrive as %q", query, want, got)
		}
	})
}
