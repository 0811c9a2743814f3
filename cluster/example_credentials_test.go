package cluster_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"kith/cert"
	"kith/cluster"
)

// A node whose certificates come from a secret manager or the environment.
func ExampleNode_credentials() {
	caPEM, certPEM, keyPEM := readSecret()
	stateDir, err := os.MkdirTemp("", "kith") // a real node needs a directory that remains
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(stateDir)
	var seeds []string // the first node needs none

	source, err := cert.FromPEM(caPEM, certPEM, keyPEM)
	if err != nil {
		log.Fatal(err)
	}
	n := &cluster.Node{Credentials: source, StateFile: filepath.Join(stateDir, "node.state"), Seeds: seeds}
	if err := n.Start(); err != nil { // verifies the certificate
		log.Fatal(err)
	}
	defer n.Close()

	fmt.Println(n.Members()[0].Name)
	// Output: a
}

// readSecret stands for a secret manager.
func readSecret() (caPEM, certPEM, keyPEM []byte) {
	ca, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		log.Fatal(err)
	}
	pair, err := ca.Issue(cert.NodeOptions{Name: "a"})
	if err != nil {
		log.Fatal(err)
	}
	if keyPEM, err = cert.EncodeKey(pair.Key); err != nil {
		log.Fatal(err)
	}
	return cert.EncodeCerts(ca.Cert), cert.EncodeCerts(pair.Cert), keyPEM
}
