// Command kith runs nodes of private clusters and open networks, creates their keys and
// certificates, and controls running nodes. Start with "kith demo" or "kith --help".
package main

import "kith/control/cli"

func main() { cli.Main() }
