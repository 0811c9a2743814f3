package disconnect

import "testing"

// The sentences are spelled out, because released versions send them.
func TestParseRejection(t *testing.T) {
	for text, want := range map[string]Rejection{
		"certificate of b (serial 1f) was revoked at 2030-06-01T12:00:00Z":               Revoked,
		"authority CN=sub above version (serial 1f) was revoked at 2030-06-01T12:00:00Z": Revoked,
		"peer rejected the handshake: revoked certificate":                               Revoked,
		"certificate of revoked-1 signed by unknown authority CN=ca":                     UnknownAuthority,
		"certificate of b is signed by itself, not by a CA":                              UnknownAuthority,
		"version 1.0.0 is not compatible with version 2.0.0":                             OtherVersion,
		"certificate of revoked-version expired at 2030-06-01T12:00:00Z":                 OtherRejection,
		"": OtherRejection,
	} {
		if got := ParseRejection(text); got != want {
			t.Errorf("ParseRejection(%q) = %d, want %d", text, got, want)
		}
	}
}

func FuzzParseRejection(f *testing.F) {
	f.Add("version signed by unknown authority")
	f.Fuzz(func(t *testing.T, name string) {
		if got := ParseRejection("certificate of " + name + " (serial 1) was revoked at noon"); got != Revoked {
			t.Errorf("with the name %q, a revocation is %d", name, got)
		}
	})
}
