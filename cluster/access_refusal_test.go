package cluster_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/relay"
	"kith/topic"
)

// Members ask only those that announce a relay. This peer does not read the announcements.
func TestRefusal_OfACircuit(t *testing.T) {
	dir := testCerts(t)
	a, b := onSockets(dir, "a", "127.0.0.1"), onSockets(dir, "b", "127.0.0.1")
	a.NoRelay = true
	start(t, a)
	quiet := slog.New(slog.DiscardHandler)
	files := &cert.Files{CA: b.CA, Cert: b.Cert, Key: b.Key, Logger: quiet}
	if err := files.Start(); err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	circuits := new(relay.Relay)
	defer circuits.Close()
	peer := &p2p.Server{
		Transport: &mtls.Transport{Credentials: files, Logger: quiet}, Policy: p2p.OnDemand,
		Protocols: []p2p.Protocol{circuits.Protocol()}, Logger: quiet,
	}
	if err := peer.Start(); err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	lease, err := peer.Dial(t.Context(), &node.Node{ID: a.ID().ID, Hosts: []string{a.Addr().String()}})
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release()
	eventually(t, socketTimeout, "the protocol runs", func() bool {
		_, err = circuits.Dial(t.Context(), a.ID().ID, node.ID{1})
		return !errors.Is(err, relay.Unconnected)
	})
	if !errors.Is(err, relay.NotRelaying) {
		t.Errorf("Dial = %v, want NotRelaying", err)
	}
}

// Package topic tests that a hub enforces what its cluster admits.
func TestRefusal_OfASubscriberByTheDefaultList(t *testing.T) {
	configure := func(n *cluster.Node, i int) {
		if i == 0 {
			n.Allow = map[uint16][]string{0: {"friend"}}
		}
	}
	withSimCluster(t, 1, 2, configure, func(t *testing.T, c *simCluster) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		sub, err := c.all[1].Topics().Subscribe("t")
		if err == nil {
			err = c.all[0].Topics().Publish(ctx, "t", []byte("secret"))
		}
		if err != nil {
			t.Fatal(err)
		}
		var got topic.Message
		for got, err = range sub.Messages(ctx) {
			break
		}
		if !errors.Is(err, topic.ErrNotAllowed) {
			t.Errorf("the subscriber has received %q, %v, want ErrNotAllowed", got.Data, err)
		}
	})
}
