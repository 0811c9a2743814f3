// probe does for check.sh what coreutils cannot. It is compiled with the packages of the release.
//
//	probe fields         prints the path and the type of each field of the JSON values in its input
//	probe get URL TOKEN  prints the body of a successful HTTP response
//	probe echo ADDRESS   serves TCP connections, and returns what each one has sent when it has ended
//	probe copy ADDRESS   the same, but returns the data at once
//	probe send ADDRESS   sends its input over TCP, and prints the reply
//	probe due DIR NAME   creates a CA, and a certificate that is due for renewal
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"kith/cert"
)

func main() {
	switch args := os.Args[2:]; os.Args[1] {
	case "fields":
		fields()
	case "get":
		get(args[0], args[1])
	case "echo":
		serve(args[0], echo)
	case "copy":
		serve(args[0], func(c net.Conn) { _, _ = io.Copy(c, c) }) // the client notices a failure
	case "send":
		send(args[0])
	case "due":
		due(cert.Dir{Path: args[0]}, args[1])
	default:
		must(fmt.Errorf("unknown command %q", os.Args[1]))
	}
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "probe:", err)
		os.Exit(1)
	}
}

func fields() {
	found := make(map[string]bool)
	for d := json.NewDecoder(os.Stdin); d.More(); {
		var v any
		must(d.Decode(&v))
		collect(found, "", v)
	}
	for _, line := range slices.Sorted(maps.Keys(found)) {
		fmt.Println(line)
	}
}

func collect(found map[string]bool, path string, v any) {
	kind := "null"
	switch v := v.(type) {
	case map[string]any:
		for key, field := range v {
			collect(found, path+"."+key, field)
		}
		return
	case []any:
		kind = "list"
		for _, item := range v {
			collect(found, path+"[]", item)
		}
	case string:
		kind = "text"
	case float64:
		kind = "number"
	case bool:
		kind = "boolean"
	}
	found[path+" "+kind] = true
}

func get(url, token string) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	must(err)
	request.Header.Set("Authorization", "Bearer "+token)
	client := http.Client{Transport: new(http.Transport), Timeout: time.Minute} // without the user's proxy
	response, err := client.Do(request)
	must(err)
	if response.StatusCode != http.StatusOK {
		must(fmt.Errorf("%s: %s", url, response.Status))
	}
	_, err = io.Copy(os.Stdout, response.Body)
	must(err)
}

// echo replies only after the end of the request, so a tunnel must pass on the end of one direction.
func echo(c net.Conn) {
	if data, err := io.ReadAll(c); err == nil {
		_, _ = c.Write(data) // the client notices a failure
	}
}

func serve(address string, handle func(net.Conn)) {
	ln, err := net.Listen("tcp", address)
	must(err)
	go func() {
		for {
			c, err := ln.Accept()
			must(err)
			go func() {
				defer c.Close()
				handle(c)
			}()
		}
	}()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}

func send(address string) {
	c, err := net.Dial("tcp", address)
	must(err)
	must(c.SetDeadline(time.Now().Add(2 * time.Minute)))
	_, err = io.Copy(c, os.Stdin)
	must(err)
	must(c.(*net.TCPConn).CloseWrite())
	_, err = io.Copy(os.Stdout, c)
	must(err)
}

func due(dir cert.Dir, name string) {
	const day = 24 * time.Hour
	then := time.Now().Add(-70 * day)
	_, err := dir.CreateCA(cert.CAOptions{Now: then})
	must(err)
	_, err = dir.Issue(cert.NodeOptions{Name: name, Validity: 90 * day, Now: then})
	must(err)
}
