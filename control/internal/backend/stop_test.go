package backend_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"testing"

	"kith/control/internal/frames"
	"kith/control/internal/programs"
	"kith/port"
)

// The member stays open, so only the end of the program's connection finishes these calls.
func TestStop_AnswersCallsAndListsOtherOperations(t *testing.T) {
	a, b := startPair(t)
	arrived := make(chan struct{}, 2)
	offer(t, a, b, port.Request, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
		arrived <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}))
	p := newPoster(t, a, "")
	service := p.open(toService)
	lookup := p.start(frames.Do, `{"do":"connect","peer":"nobody","port":7,"timeout":600000}`)
	request := p.start(frames.Request, number(service)+number(0)+number(600_000))
	keyed := p.start(frames.Do, `{"do":"call_key","service":"sink","key":"","timeout":600000}`)
	<-arrived
	<-arrived

	var stopping sync.WaitGroup
	defer stopping.Wait()
	defer p.conn.Close()
	stopping.Go(func() { a.server.CloseAfter(programs.Stop{}) })
	notRun := make(map[uint32]bool)
	f := p.next()
	for ; f.Type == frames.Error; f = p.next() {
		var e refusal
		if err := json.Unmarshal(f.Body, &e); err != nil {
			t.Fatal(err)
		}
		notRun[f.ID] = e.NotRun
	}
	if want := map[uint32]bool{lookup: true, request: false, keyed: false}; !maps.Equal(notRun, want) {
		t.Errorf("the errors have not_run %v by their ids, want %v", notRun, want)
	}
	if want := fmt.Sprintf(`{"abandoned":[%d]}`, service); f.Type != frames.Event || string(f.Body) != want {
		t.Errorf("the next frame has the type %v and the body %s, want the report %s", f.Type, f.Body, want)
	}
}

// Clients take a missing list for a node that promises nothing.
func TestStop_ReportsAnEmptyList(t *testing.T) {
	a, _ := startPair(t)
	p := newPoster(t, a, "")
	p.open(`{"do":"status"}`)
	a.server.CloseAfter(programs.Stop{})
	if f, want := p.next(), `{"abandoned":[]}`; string(f.Body) != want {
		t.Errorf("the report is %s, want %s", f.Body, want)
	}
}
