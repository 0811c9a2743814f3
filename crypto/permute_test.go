package crypto

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"

	"kith/internal/seeded"
)

// These are the first and the last lane after one and two permutations of zero, from the designers
// of Keccak.
func TestPermute_Zero(t *testing.T) {
	for name, f := range permutations() {
		var state [200]byte
		for _, want := range [][2]uint64{{0xf1258f7940e1dde7, 0xeaf1ff7b5ceca249}, {0x2d5c954df96ecb3c, 0x20d06cd26a8fbf5c}} {
			f(&state, nil)
			first, last := binary.LittleEndian.Uint64(state[:]), binary.LittleEndian.Uint64(state[192:])
			if first != want[0] || last != want[1] {
				t.Errorf("%s: zero becomes %#x … %#x, want %#x", name, first, last, want)
			}
		}
	}
}

// All implementations must agree on random states, in sequences, and with blocks to absorb, which
// must not change.
func TestPermute_AgreesWithReference(t *testing.T) {
	rng := seeded.Rand(t, 5)
	for name, f := range permutations() {
		for n := range 2000 {
			var a [25]uint64
			for i := range a {
				a[i] = rng.Uint64() & -uint64(rng.Uint32()&1)
			}
			start, state := a, bytesOf(&a)
			for range 1 + n%5 {
				blocks := make([]byte, rng.IntN(4)*rate)
				for i := range blocks {
					blocks[i] = byte(rng.Uint32())
				}
				given := bytes.Clone(blocks)
				f(&state, blocks)
				if !bytes.Equal(blocks, given) {
					t.Fatalf("%s changes the blocks", name)
				}
				permuteReference(&a)
				for ; len(given) > 0; given = given[rate:] {
					for i := range rate / 8 {
						a[i] ^= binary.LittleEndian.Uint64(given[8*i:])
					}
					permuteReference(&a)
				}
			}
			if want := bytesOf(&a); state != want {
				t.Fatalf("%s: %x becomes %x, want %x", name, start, state, want)
			}
		}
	}
}

func bytesOf(a *[25]uint64) (state [200]byte) {
	for i, lane := range a {
		binary.LittleEndian.PutUint64(state[8*i:], lane)
	}
	return state
}

// permuteReference follows FIPS 202, 3.2 and 3.3: theta, rho and pi, chi, iota.
func permuteReference(a *[25]uint64) {
	rotate := func(v uint64, n int) uint64 { return v<<(n%64) | v>>(64-n%64) }
	for _, constant := range roundConstants {
		var column [5]uint64
		for i, v := range a {
			column[i%5] ^= v
		}
		for i := range a {
			a[i] ^= column[(i+4)%5] ^ rotate(column[(i+1)%5], 1)
		}
		moved := [25]uint64{a[0]}
		for x, y, t := 1, 0, 0; t < 24; t++ {
			toX, toY := y, (2*x+3*y)%5
			moved[toX+5*toY] = rotate(a[x+5*y], (t+1)*(t+2)/2)
			x, y = toX, toY
		}
		for i := range a {
			row := i / 5 * 5
			a[i] = moved[i] ^ ^moved[row+(i+1)%5]&moved[row+(i+2)%5]
		}
		a[0] ^= constant
	}
}

func BenchmarkPermute(b *testing.B) {
	for name, f := range permutations() {
		for _, blocks := range []int{0, 100} {
			b.Run(fmt.Sprint(name, "/", 1+blocks), func(b *testing.B) {
				b.ReportAllocs()
				var state [200]byte
				data := make([]byte, blocks*rate)
				for b.Loop() {
					f(&state, data)
				}
			})
		}
	}
}
