package load

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
)

// fakeScriptSystem counts the VMs that it starts.
type fakeScriptSystem struct {
	fakeSystem
	made *atomic.Int64
}

func newScriptPocket() fakeScriptSystem {
	return fakeScriptSystem{made: new(atomic.Int64)}
}

func (p fakeScriptSystem) Close() error { return nil }

func (p fakeScriptSystem) Maker() (Maker, error) {
	if p.made == nil {
		return nil, ErrUnsupported
	}
	return p, nil
}

func (p fakeScriptSystem) Make(context.Context) error {
	p.made.Add(1)
	return nil
}

func TestMeasure_ScriptCasesNeedScripter(t *testing.T) {
	closed, script := Case{Kind: Echo, Size: 64}, Case{Kind: Echo, Size: 64, Script: true}
	for _, test := range []struct {
		sys  System
		c    Case
		want error
	}{
		{fakeSystem{}, script, ErrUnsupported},
		{fakeOpenSystem{}, script, ErrUnsupported},
		{newScriptPocket(), closed, ErrUnsupported},
		{newScriptPocket(), script, nil},
		{newScriptPocket(), Case{Kind: NewVM, Script: true}, nil},
		{fakeScriptSystem{}, Case{Kind: NewVM, Script: true}, ErrUnsupported},
	} {
		v, err := Measure(t.Context(), test.sys, nil, test.c, short)
		if !errors.Is(err, test.want) {
			t.Errorf("Measure(%T, %s) = %v, want %v", test.sys, test.c.Name(), err, test.want)
		}
		if test.want == nil && v[Rate] == 0 {
			t.Errorf("Measure(%T, %s) = %v, want a rate", test.sys, test.c.Name(), v)
		}
	}
}

func TestNewVMs(t *testing.T) {
	p := newScriptPocket()
	v, err := Measure(t.Context(), p, nil, Case{Kind: NewVM, Script: true}, short)
	if n := p.made.Load(); err != nil || n != warmVMs+measuredVMs {
		t.Errorf("Measure = %v, %v with %d made, want %d", v, err, n, warmVMs+measuredVMs)
	}
	if resident() == 0 {
		t.Skip("SKIP memory: no /proc")
	}
	if _, ok := v[Memory]; !ok {
		t.Errorf("Measure = %v, want %s", v, Memory)
	}
}
