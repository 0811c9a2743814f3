// Command probe does for the compatibility tests what coreutils cannot.
//
//	probe get URL [TOKEN]                    prints the body of a successful HTTP response
//	probe post SOCKET PATH                   sends its input to a local socket, which must accept it
//	probe echo ADDRESS                       serves TCP connections, and returns what each one has sent when it has ended
//	probe copy ADDRESS                       the same, but returns the data at once
//	probe send ADDRESS                       sends its input over TCP, and prints the reply
//	probe udp-echo ADDRESS                   returns each UDP datagram to its sender
//	probe udp-send ADDRESS                   sends its input as a datagram, and prints the reply of the next second
//	probe web ADDRESS CERT KEY PATH=TARGET…  terminates TLS, and passes WebSockets on to nodes
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"
)

const patience = 2 * time.Minute

func main() {
	log.SetFlags(0)
	switch args := os.Args[2:]; os.Args[1] {
	case "get":
		get(args[0], args[1:])
	case "post":
		post(args[0], args[1])
	case "echo":
		serve(args[0], echo)
	case "copy":
		serve(args[0], func(c net.Conn) { _, _ = io.Copy(c, c) }) // the client notices a failure
	case "send":
		send(args[0])
	case "udp-echo":
		echoUDP(args[0])
	case "udp-send":
		sendUDP(args[0])
	case "web":
		web(args[0], args[1], args[2], args[3:])
	default:
		must(fmt.Errorf("unknown command %q", os.Args[1]))
	}
}

func must(err error) {
	if err != nil {
		log.Fatal("probe: ", err)
	}
}

func get(url string, tokens []string) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	must(err)
	for _, token := range tokens {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	do(new(http.Transport), request) // without the user's proxy
}

func post(socket, path string) {
	request, err := http.NewRequest(http.MethodPost, "http://kith"+path, os.Stdin)
	must(err)
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	do(&http.Transport{DialContext: dial}, request)
}

func do(transport *http.Transport, request *http.Request) {
	client := http.Client{Transport: transport, Timeout: patience}
	response, err := client.Do(request)
	must(err)
	_, err = io.Copy(os.Stdout, response.Body)
	must(err)
	if response.StatusCode != http.StatusOK {
		must(fmt.Errorf("%s: %s", request.URL, response.Status))
	}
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
	for {
		c, err := ln.Accept()
		must(err)
		go func() {
			defer c.Close()
			handle(c)
		}()
	}
}

func send(address string) {
	c, err := net.Dial("tcp", address)
	must(err)
	must(c.SetDeadline(time.Now().Add(patience)))
	_, err = io.Copy(c, os.Stdin)
	must(err)
	must(c.(*net.TCPConn).CloseWrite())
	_, err = io.Copy(os.Stdout, c)
	must(err)
}

func echoUDP(address string) {
	c, err := net.ListenPacket("udp", address)
	must(err)
	for b := make([]byte, 1<<16); ; {
		n, from, err := c.ReadFrom(b)
		must(err)
		_, err = c.WriteTo(b[:n], from)
		must(err)
	}
}

func sendUDP(address string) {
	data, err := io.ReadAll(os.Stdin)
	must(err)
	c, err := net.Dial("udp", address)
	must(err)
	must(c.SetDeadline(time.Now().Add(time.Second)))
	_, err = c.Write(data)
	must(err)
	reply := make([]byte, 1<<16)
	n, err := c.Read(reply)
	must(err)
	_, err = os.Stdout.Write(reply[:n])
	must(err)
}

func web(address, certFile, keyFile string, routes []string) {
	ip := netip.MustParseAddrPort(address).Addr()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: ip.AsSlice()}} // the nodes list it in web_proxies
	for _, route := range routes {
		path, target, _ := strings.Cut(route, "=")
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
		proxy.Transport = &http.Transport{DialContext: dialer.DialContext}
		http.Handle(path, proxy)
	}
	ln, err := net.Listen("tcp", address)
	must(err)
	log.Print("listening")
	must(http.ServeTLS(ln, nil, certFile, keyFile))
}
