//go:build linux

package faults

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

func messageScenarios() []scenario {
	with := func(command string, inProgram bool) func(*round) transfer {
		return func(r *round) transfer { return newMessage(r, command, inProgram) }
	}
	served := append([]fault{programKilled}, processFaults...)
	return []scenario{
		{"call", slices.Concat(processFaults, inputFaults, outputFaults), with("call", false)},
		{"send", slices.Concat(processFaults, inputFaults), with("send", false)},
		{"serve request", served, with("call", true)},
		{"serve send", served, with("send", true)},
	}
}

// A message goes from kith call or kith send to a program of kith serve, which returns it as the reply.
type message struct {
	*round
	data      []byte
	inProgram bool // the trigger counts in the program, not at the command
	// ended counts the programs that have finished, and complete those that have received the whole message.
	ended, complete atomic.Int32
}

func newMessage(r *round, command string, inProgram bool) transfer {
	m := &message{round: r, data: r.data(r.size()), inProgram: inProgram}
	mode, size := "send", len(m.data)
	atInput, socket := !inProgram && r.early, r.socket("a")
	if !inProgram && !atInput {
		socket = r.countingSocket()
	}
	if command == "call" {
		mode, size = "request", size*(2-one(atInput))
	}
	ln := r.listen("unix", r.socket("program"))
	r.loops.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			m.control(conn.(*net.UnixConn), command == "call")
		}
	})
	self, err := os.Executable()
	check(r.t, err)
	number := strconv.Itoa(servicePort)
	offer := []string{"serve", number, "--name", "echo", "--mode", mode, "--", self, programRole, r.socket("program")}
	return transfer{offer: offer, size: size, warm: true, run: func() error {
		ended, complete := m.ended.Load(), m.complete.Load()
		out := r.newOutput(false)
		failure := r.runCommand(socket, r.newInput(m.data, atInput), out, command, "b", number, "-", "--timeout", openTimeout)
		reply := out.data()
		if failure == nil && command == "send" {
			m.judgeSend(ended, complete)
		} else if wrong := difference(reply, m.data); failure == nil && wrong != "" {
			r.falseSuccess("the reply has %s", wrong)
		}
		return failure
	}}
}

// judgeSend checks a message that kith send has reported as sent. The arguments are the counters before it.
// Nothing replies in this mode, so a receiver that fails after the message has arrived at its node may lose it.
func (m *message) judgeSend(ended, complete int32) {
	await := func(counter *atomic.Int32, before int32) error {
		return eventually("the message arrives", func() error {
			if counter.Load() == before {
				return errors.New("the program has not received it")
			}
			return nil
		})
	}
	if m.inProgram {
		check(m.t, await(&m.ended, ended))
	}
	stopsNode := m.fault.name == "node b is killed" || m.fault.name == nodeHangs.name
	switch hit := m.trigger.disarm(); {
	case hit && stopsNode && !m.inProgram && m.point < len(m.data):
		m.falseSuccess("node b had stopped before the message had left the command")
	case hit && m.fault.hitsReceiver:
	default:
		if err := await(&m.complete, complete); err != nil {
			m.falseSuccess("%v", err)
		}
	}
}

// programRole is the first argument with which kith serve starts the test binary.
const programRole = "program"

// endMark is what the program sends to the test after a normal end of its standard input.
const endMark = "the end of the message"

// runProgram passes its standard input to the test, and prints what the test returns.
func runProgram(socket string) error {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return err
	}
	if _, err := io.Copy(conn, io.MultiReader(os.Stdin, bytes.NewReader([]byte(endMark)))); err != nil {
		return err
	}
	if err := conn.CloseWrite(); err != nil {
		return err
	}
	_, err = io.Copy(os.Stdout, conn)
	return err
}

// control is the test's side of runProgram.
func (m *message) control(conn *net.UnixConn, replies bool) {
	defer m.ended.Add(1)
	defer conn.Close()
	pid, err := peerProcess(conn)
	if err != nil {
		m.t.Error(err)
		return
	}
	m.trigger.hold(func() { m.program = pid })
	var received bytes.Buffer
	_ = m.trigger.copy(&received, conn, m.inProgram) // after an error the mark is missing
	got, normalEnd := bytes.CutSuffix(received.Bytes(), []byte(endMark))
	if !normalEnd {
		return
	}
	if wrong := difference(got, m.data); wrong != "" {
		m.falseSuccess("the program has seen a normal end after %s", wrong)
		return
	}
	m.complete.Add(1)
	if replies {
		_ = m.trigger.copy(conn, bytes.NewReader(got), m.inProgram) // the caller checks the reply
	}
}

func peerProcess(conn *net.UnixConn) (pid int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	failed := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err := errors.Join(failed, err); err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}
