//go:build unix && !linux

package atomicfile

// hasACL reports false, because package syscall cannot read the ACLs of these systems.
func hasACL(string) bool { return false }
