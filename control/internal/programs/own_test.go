package programs

import (
	"hash/maphash"
	"strconv"
	"testing"
)

// A markedService is empty unless it has a loss.
type markedService struct {
	OwnService
	hasLoss bool
}

func (s *markedService) IsEmpty() bool { return !s.hasLoss }

func TestOwnServices_DropOnlyUnusedAndEmptyOnes(t *testing.T) {
	var own OwnServices
	use := func(name string) (*markedService, func()) {
		s, done := own.Use(name, func(maphash.Seed) OwnService { return new(markedService) })
		return s.(*markedService), done
	}
	open, _ := use("open")
	failed, done := use("failed")
	failed.hasLoss = true
	done()
	for i := range 1000 {
		_, done := use(strconv.Itoa(i))
		done()
	}
	if n := len(own.list()); n > minServices {
		t.Errorf("%d services are kept, want at most %d", n, minServices)
	}
	for name, want := range map[string]*markedService{"open": open, "failed": failed} {
		if got, _ := use(name); got != want {
			t.Errorf("the service %q was dropped", name)
		}
	}
}
