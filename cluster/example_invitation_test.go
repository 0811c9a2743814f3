package cluster_test

import (
	"context"
	"log"
	"os"

	"kith/cluster"
)

// The program gets its certificate at the first start, and finds it in the directory pki afterwards.
func ExampleJoin_environment() {
	ctx := context.Background()
	n, err := cluster.Join(ctx, os.Getenv("KITH_INVITATION"), "pki")
	if err != nil {
		log.Fatal(err) // a *cluster.InvitationError has the Reason
	}
	if err := n.Start(); err != nil {
		log.Fatal(err)
	}
	defer n.Close()
}
