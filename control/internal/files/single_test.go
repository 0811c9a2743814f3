package files

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"
)

// These tests run the older protocol between two current sides. compat/ runs it with the released command.

func (r *rig) newOldCopy(paths ...string) *Copy {
	c := r.newCopy(paths...)
	c.old = &oldCopy{warned: true}
	c.Dial = func(context.Context) (io.ReadWriteCloser, error) { // this protocol needs buffers for errors
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		must(r.t, err)
		defer ln.Close()
		client, err := net.Dial("tcp", ln.Addr().String())
		must(r.t, err)
		server, err := ln.Accept()
		must(r.t, err)
		return r.serve(client, server), nil
	}
	return c
}

func TestSingle_Resumes(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		files := tree{"a": "A", "b": random(1, 1<<20)}
		create(t, r.from, files)
		c := r.newOldCopy("a", "b", "")
		r.cutAt(700 << 10)
		r.want(c, ErrInterrupted.Error())
		r.tap = nil
		if moved := r.want(c).Progress.Moved.Load(); moved > 1200<<10 || c.Progress.Files.Load() != 2 || c.Progress.Bytes.Load() != 1<<20+1 {
			t.Errorf("both attempts have moved %d bytes for %d files of %d bytes", moved, c.Progress.Files.Load(), c.Progress.Bytes.Load())
		}
		check(t, r.to, files)
	})
}

func TestSingle_SourceChanges(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"a": random(1, 1<<20)})
		r.at(1<<19, func() { create(t, r.from, tree{"a": random(2, 1<<20)}) })
		if got := r.attempt(r.newOldCopy("a", "")); got == "" || read(t, r.to)["a"] != "" {
			t.Errorf("the copy of a changing file has reported %q", got)
		}
		r.want(r.newOldCopy("a", ""))
		check(t, r.to, read(t, r.from))
	})
}

func TestSingle_Warns(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"a": "A", "b": "B"})
		c := r.newOldCopy("a", "b", "")
		c.old.warned = false
		r.want(c, "warning: b: ", "permissions")
	})
}

func TestSingle_Rejects(t *testing.T) {
	r := newRig(t, true)
	create(t, r.from, tree{"a": "A", "d/f": "F"})
	input := r.newCopy("-", "a")
	input.Input = strings.NewReader("data")
	for want, c := range map[string]*Copy{"directories": r.newCopy("a", "d", ""), "UTF-8": r.newCopy("a", "M\xfcller"), "standard input": input} {
		c.Dial = func(context.Context) (io.ReadWriteCloser, error) {
			return playback{bytes.NewReader(encode(message{Error: `unknown operation "upload"`})), io.Discard}, nil
		}
		r.want(c, "failure", ErrOld.Error(), want)
	}
}
