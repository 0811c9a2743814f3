//go:build !linux

package cli

import "context"

// awaitHandlers reports that the system cannot show whether a signal is on its way.
func awaitHandlers(context.Context) bool { return false }
