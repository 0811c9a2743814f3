package errcode_test

import (
	"context"
	"fmt"

	"kith/cluster/errcode"
	"kith/gossip"
)

func ExampleOf() {
	for _, cause := range []error{gossip.ErrUnknown, context.DeadlineExceeded} {
		class := errcode.Of(fmt.Errorf("charge the card: %w", cause))
		fmt.Printf("%s: exit code %d, safe to repeat: %v\n", class.Socket, class.Exit, class.NotRun)
	}
	// Output:
	// ENOMEMBER: exit code 6, safe to repeat: true
	// ETIMEDOUT: exit code 5, safe to repeat: false
}
