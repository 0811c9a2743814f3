//go:build !nosecp256k1

package wholeid

import (
	"strings"
	"testing"

	"kith/node"
)

// The example of EIP-778.
const (
	id  = "a448f24c6d18e575453db13171562b71999873db5b286df957af199ec94617f7"
	key = "ca634cae0d49acb401d8a4c6b6fe8c55b70d115bf400769cc1400f3258cd3138" +
		"7574077f301b421bc84df7266c44e9e6d569fc56be00812904767bf5ccd1fc7f"
	record = "enr:-IS4QHCYrYZbAKWCBRlAy5zzaDZXJBGkcnh4MHcBFZntXNFrdvJjX04jRzjzCBOonrkTfj499SZuOh8R33Ls8RRcy5wBgmlkgnY0gmlwhH8AAAGJ" +
		"c2VjcDI1NmsxoQPKY0yuDUmstAHYpMa2_oxVtw0RW_QAdpzBQA8yWM0xOIN1ZHCCdl8"
)

func TestParse(t *testing.T) {
	want, _ := node.ParseID(id)
	for _, text := range []string{
		id, strings.ToUpper(id), id + "/7", want.String(), key, record,
		"enode://" + key, "enode://" + key + "@127.0.0.1:30303?discport=0&raftport=50400",
	} {
		if got, ok := Parse(text); !ok || got != want {
			t.Errorf("Parse(%q) = %s, %v; want %s", text, got.Hex(), ok, id)
		}
	}
	for _, text := range []string{"", "*", "ann", id[:8], "enode://" + key[:126], "kith://127.0.0.1:1", "kith://" + want.String()} {
		if got, ok := Parse(text); ok {
			t.Errorf("Parse(%q) = %s, want no ID", text, got.Hex())
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{id, key, record, "enode://" + key + "@[::1]:1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := Parse(text); ok {
			if again, ok := Parse(got.Hex()); !ok || again != got {
				t.Errorf("Parse(%q) = %s, which is read as %s, %v", text, got.Hex(), again.Hex(), ok)
			}
		}
	})
}
