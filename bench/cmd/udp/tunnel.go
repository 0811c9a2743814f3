//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"time"
)

// A tunnel leads from a UDP port on the near machine's loopback to one on the far machine's.
type tunnel struct {
	processes // all that carry its datagrams
	port      int
}

// startKith runs two nodes of a command with their default settings, and the commands expose and forward.
func (l *lab) startKith(command string, to int) (*tunnel, error) {
	t := &tunnel{port: l.port()}
	near, far := command+"-near", command+"-far"
	if err := shell("%s certs ca --dir %[1]s.pki\n%[1]s certs node %s %s --dir %[1]s.pki", command, near, far); err != nil {
		return nil, err
	}
	seed := l.port()
	for _, n := range []struct {
		name, machine string
		port          int
	}{{far, l.onFar, seed}, {near, "", l.port()}} {
		config := fmt.Sprintf(`{"ca_cert_file": "%s.pki/ca.pem", "cert_file": "%[1]s.pki/%[2]s.crt", "key_file": "%[1]s.pki/%[2]s.key",
			"local_host": "0.0.0.0:%d", "seeds": ["%s:%d"]}`, command, n.name, n.port, l.farHost, seed)
		err := errors.Join(
			os.WriteFile(n.name+".json", []byte(config), 0o600),
			t.start("%s%s up -c %s.json --admin %[3]s.sock", n.machine, command, n.name),
			awaitShell("%s --node %s.sock status", command, n.name))
		if err != nil {
			return nil, err
		}
	}
	return t, errors.Join(
		t.start("%s%s --node %s.sock expose 7 udp:127.0.0.1:%d", l.onFar, command, far, to),
		awaitShell("%s --node %s.sock ping %s -n 1", command, near, far),
		t.start("%s --node %s.sock forward udp:127.0.0.1:%d %s:7", command, near, t.port, far),
		awaitSocket("", "udp", t.port))
}

// startSocat runs a relay on each machine. They serve only their first client.
func (l *lab) startSocat(to int) (*tunnel, error) {
	t, middle := &tunnel{port: l.port()}, l.port()
	const relay = "%ssocat -b 65536 UDP4-LISTEN:%d,rcvbuf=%d UDP4:%s:%d,rcvbuf=%[3]d"
	return t, errors.Join(
		t.start(relay, l.onFar, middle, socketBuffer, "127.0.0.1", to),
		t.start(relay, "", t.port, socketBuffer, l.farHost, middle),
		awaitSocket(l.onFar, "udp", middle),
		awaitSocket("", "udp", t.port))
}

// An echoTunnel is a tunnel to the echo server, with its client.
type echoTunnel struct {
	*tunnel
	*client
}

// startEchoTunnels returns when both systems carry echoes.
func (l *lab) startEchoTunnels() (kith, socat echoTunnel, err error) {
	server := l.port()
	if _, err := l.startEcho(server); err != nil {
		return kith, socat, err
	}
	if kith.tunnel, err = l.startKith("kith", server); err != nil {
		return kith, socat, err
	}
	if socat.tunnel, err = l.startSocat(server); err != nil {
		return kith, socat, err
	}
	if kith.client, err = warmUp(fmt.Sprint("127.0.0.1:", kith.port), time.Second); err != nil {
		return kith, socat, err
	}
	socat.client, err = warmUp(fmt.Sprint("127.0.0.1:", socat.port), 0)
	return kith, socat, err
}

// warmUp returns a client after it has sent for a time, and received echoes. Kith opens its carrier for datagrams
// meanwhile.
func warmUp(addr string, length time.Duration) (*client, error) {
	c, err := dial(addr)
	if err != nil {
		return nil, err
	}
	return c, await(func() error {
		_, err := c.run(schedule{size: minSize, perSecond: 100, length: length, patience: time.Second})
		return err
	})
}
