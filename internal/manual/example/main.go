// Command example prints an example of the manual, for tests that are not written in Go. Its argument is a
// manual.Example.ID.
package main

import (
	"fmt"
	"log"
	"os"

	"kith/internal/manual"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: example PAGE#SECTION[:NUMBER]")
	}
	text, err := manual.Find(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(text)
}
