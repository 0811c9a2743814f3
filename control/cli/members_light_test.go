package cli

import (
	"slices"
	"testing"

	"kith/control/internal/admin"
)

func TestWithoutFleet(t *testing.T) {
	device := admin.Member{Light: true}
	for devices, want := range map[int]int{0: 1, fewDevices: fewDevices + 1, fewDevices + 1: 1} {
		all := append(slices.Repeat([]admin.Member{device}, devices), admin.Member{Name: "pub"})
		if got := withoutFleet(all); len(got) != want || got[want-1].Name != "pub" {
			t.Errorf("with %d devices, the table has %d rows, want %d with that of pub", devices, len(got), want)
		}
	}
}
