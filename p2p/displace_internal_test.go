//go:build !nosecp256k1

package p2p

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"kith/rlpx"
)

func TestRLPx_DisplacesOnlyASilentSession(t *testing.T) {
	for _, silent := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, ln := startMem(t, nil)
			old, err := ln.greet(t, 2, "10.0.0.1", rlpxHelloWith("old"))
			if err != nil {
				t.Fatal(err)
			}
			defer old.Close(nil)
			want, stays := error(nil), "new"
			if !silent {
				old.Open([]rlpx.Protocol{{Length: 8}}) // from now on it answers pings
				want, stays = DiscAlreadyConnected, "old"
			}
			time.Sleep(3 * time.Second)
			began := time.Now()
			again, err := ln.greet(t, 2, "10.0.0.2", rlpxHelloWith("new"))
			if err == nil {
				defer again.Close(nil)
			}
			if !errors.Is(err, want) || time.Since(began) > time.Second {
				t.Errorf("the second hello = %v after %v, want %v within 1s", err, time.Since(began), want)
			}
			synctest.Wait()
			if peers := s.Peers(); len(peers) != 1 || peers[0].Name() != stays {
				t.Errorf("Peers() = %v, want the %s one", peers, stays)
			}
		})
	}
}
