// Package slow marks the tests that make check leaves out.
package slow

import "testing"

// Test skips t if go test runs with -short. It is for tests that take more than about half a second.
func Test(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and -short is set")
	}
}
