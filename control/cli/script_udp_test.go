package cli

import (
	"bytes"
	"fmt"
	"log"
	"net"
	"os"
	"regexp"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// scriptUpperUDP starts a UDP service that returns each datagram in upper case, and sets a variable to its address. If the
// variable is set already, the service listens there. The datagram "exit" stops it.
func scriptUpperUDP(ts *testscript.TestScript, args []string) {
	address := ts.Getenv(args[0])
	if address == "" {
		address = "127.0.0.1:0"
	}
	conn, err := net.ListenPacket("udp", address)
	ts.Check(err)
	ts.Defer(func() { conn.Close() })
	ts.Setenv(args[0], conn.LocalAddr().String())
	go func() {
		defer conn.Close()
		for b := make([]byte, 2048); ; {
			n, from, err := conn.ReadFrom(b)
			if err != nil || string(b[:n]) == "exit" {
				return
			}
			_, _ = conn.WriteTo(bytes.ToUpper(b[:n]), from) // the script asks again
		}
	}()
}

// udpAsk sends a text to the first udp:ADDRESS in a file, and prints the reply, if any, and the file: udp-ask FILE TEXT
func udpAsk() {
	output, err := os.ReadFile(os.Args[1])
	found := regexp.MustCompile(`udp:([\d.]+:[1-9]\d*)`).FindSubmatch(output)
	if found == nil {
		log.Fatalf("no address in %q: %v", output, err)
	}
	conn, err := net.Dial("udp", string(found[1]))
	if err == nil {
		_, err = conn.Write([]byte(os.Args[2]))
	}
	if err != nil {
		log.Fatal(err)
	}
	b := make([]byte, 2048)
	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	n, _ := conn.Read(b) // the script asks again
	fmt.Printf("%s\n%s", b[:n], output)
}
