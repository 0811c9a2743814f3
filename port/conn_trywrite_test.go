package port

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// TryWrite fills the window of a peer that does not read, and sends nothing of the piece that it declines.
func TestConn_TryWrite(t *testing.T) {
	for _, session := range []string{"direct", "self", "resumable direct"} {
		t.Run(session, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far, stop := connPair(t, session)
				defer stop()
				if near.TryWrite(make([]byte, maxPost+1)) {
					t.Error("TryWrite = true for more than a frame")
				}
				var want []byte
				for i, began := 0, time.Now(); ; i++ {
					synctest.Wait()
					piece := bytes.Repeat([]byte{byte(i)}, 3000)
					if !near.TryWrite(piece) {
						break
					}
					if want = append(want, piece...); len(want) > connBudget || time.Since(began) != 0 {
						t.Fatalf("TryWrite has sent %d bytes in %v to a peer that does not read", len(want), time.Since(began))
					}
				}
				if len(want) == 0 {
					t.Fatal("TryWrite = false on a new connection")
				}
				if err := near.CloseWrite(); err != nil {
					t.Fatal(err)
				}
				if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, want) {
					t.Errorf("the peer has read %d bytes, %v, want %d", len(got), err, len(want))
				}
				synctest.Wait()
				if near.TryWrite([]byte("x")) {
					t.Error("TryWrite = true after CloseWrite")
				}
				far.Close()
				if err := near.Wait(t.Context()); err != nil {
					t.Errorf("Wait = %v, want the receipt for all bytes", err)
				}
			})
		})
	}
}

func TestConn_TryWriteDuringMove(t *testing.T) {
	withMoveRig(t, func(t *testing.T, r *moveRig) {
		var want []byte
		for i := range 100 {
			if i == 50 {
				r.replace()
			}
			time.Sleep(10 * time.Millisecond)
			if piece := []byte{byte(i)}; r.near.TryWrite(piece) {
				want = append(want, piece...)
			}
		}
		if len(want) < 50 || want[len(want)-1] != 99 {
			t.Errorf("TryWrite has sent %v, want the bytes before and after the move", want)
		}
		r.near.CloseWrite()
		wantAll(t, r.far, want)
		r.wantMoved(t)
	})
}
