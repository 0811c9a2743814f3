package cluster_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"kith/cert"
	"kith/cluster"
)

// A member with the key of the CA invites a machine, which needs nothing but the token.
func ExampleNode_Invitations() {
	ctx := context.Background()
	home, err := os.MkdirTemp("", "kith") // real nodes need directories that remain
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(home)
	pki := cert.Dir{Path: filepath.Join(home, "pub")}
	if _, err := pki.CreateCA(cert.CAOptions{}); err != nil {
		log.Fatal(err)
	}
	if _, err := pki.Issue(cert.NodeOptions{Name: "pub"}); err != nil {
		log.Fatal(err)
	}

	pub := &cluster.Node{CA: pki.CAPath(), Cert: pki.CertPath("pub"), Key: pki.KeyPath("pub"), CAKey: pki.CAKeyPath(), ListenAddr: "127.0.0.1:0"}
	invitations := pub.Invitations()
	if err := pub.Start(); err != nil {
		log.Fatal(err)
	}
	defer pub.Close()
	token, err := invitations.Create(ctx, cluster.InvitationOptions{Name: "laptop"}) // "worker-*" would be reusable
	if err != nil {
		log.Fatal(err)
	}

	laptop, err := cluster.Join(ctx, token.Text, filepath.Join(home, "laptop")) // on the new machine; then call Start
	if err != nil {
		log.Fatal(err)
	}
	defer laptop.Close()

	all, err := invitations.List()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(all[0].Name, all[0].State)
	// Output: laptop used
}
