package port_test

import (
	"context"
	"fmt"

	"kith/port"
)

// database has as many places as the pool has connections.
var database = port.Limit{Max: 10}

func search(ctx context.Context, m *port.Message) (reply []byte, err error) {
	err = database.Do(ctx, func() error {
		reply, err = query(ctx, m.Data)
		return err
	})
	return reply, err
}

func query(ctx context.Context, text []byte) ([]byte, error) {
	return fmt.Appendf(nil, "results for %s", text), ctx.Err()
}

func ExampleLimit() {
	reply, err := search(context.Background(), &port.Message{Data: []byte("kith")})
	fmt.Println(string(reply), err)
	// Output: results for kith <nil>
}
