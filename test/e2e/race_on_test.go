//go:build race

package e2e

// The race detector needs several times the memory.
const raced = true
