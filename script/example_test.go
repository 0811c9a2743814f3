package script_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"kith/cert"
	"kith/script"
)

// A script starts a node, offers a service and calls it.
func Example() {
	const source = `
		import { P2PNat } from "native/js_p2p.js";

		const [ca_cert_file, cert_file, key_file] = process.argv.slice(2);
		const p2p = await P2PNat.startP2P({ ca_cert_file, cert_file, key_file, local_host: "127.0.0.1:0" });
		await p2p.start_port(8080, "upper", 2, (msg) => String(Buffer.from(msg)).toUpperCase());

		const client = await p2p.connect("a", 8080);
		const reply = await client.request(7, "hello");
		console.log(reply.index, String(Buffer.from(reply)));
		await p2p.close();`

	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "upper.mjs")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		log.Fatal(err)
	}
	pki := cert.Dir{Path: dir}
	if _, err := pki.CreateCA(cert.CAOptions{}); err != nil {
		log.Fatal(err)
	}
	if _, err := pki.Issue(cert.NodeOptions{Name: "a"}); err != nil {
		log.Fatal(err)
	}

	p := &script.Program{
		File: file, Args: []string{pki.CAPath(), pki.CertPath("a"), pki.KeyPath("a")},
		Stdout: os.Stdout, Stderr: os.Stderr,
	}
	code, err := p.Run(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("exit code", code)
	// Output:
	// 7 HELLO
	// exit code 0
}
