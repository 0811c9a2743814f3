//go:build unix

package contract

import (
	"bufio"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// In these situations, the test kills a third member.
var losses = []situation{
	{promise: "Closing the node reports the messages that were lost", run: func(s *stage) {
		s.restart(s.leaveUnconfirmed())
		s.succeed(s.fromProgram(order{Do: "close"}))
		s.expectNotes(s.program, "closed EUNCONFIRMED")
	}},
	{
		promise: "A program is not told of the losses of another program on its node",
		run: func(s *stage) {
			other := s.start("other", inGo)
			s.checkRecovery(other)
			s.checkRecovery(s.loseInNeighbour(other))
			s.succeed(s.fromProgram(order{Do: "close"}))
			s.expectNotes(s.program, "closed")
			if code := s.exitCode(s.program); code != 0 {
				s.Errorf("the exit code is %d, want 0", code)
			}
		},
		except: []exception{{inGo, "without `control.Attach`, its node has no other programs", nil}},
	},
	{
		promise: "A program that exits does not wait for its messages, so only its node logs their loss",
		run: func(s *stage) {
			other := s.leaveUnconfirmed()
			s.fromProgram(order{Do: "exit"}) // it does not reply
			s.signal(other, syscall.SIGKILL)
			if code := s.exitCode(s.program); code != 0 {
				s.Errorf("the exit code is %d, want 0", code)
			}
			s.expectLog("3 one-way messages are unconfirmed")
		},
		except: []exception{{inGo, "`os.Exit` ends the node at once", nil}},
	},
	{promise: "A call or a connection whose receiver crashes fails, and a subscription gets a gap", run: func(s *stage) {
		other := s.start("other", inGo)
		s.checkRecovery(other)
		s.succeed(s.fromProgram(order{Do: "subscribe", Key: "news.*"}))
		s.awaitSubscriber(func(o order) result { return s.tell(other, o) }, s.program)
		wait := inBackground(s.fromProgram, order{Do: "request", Peer: "other", Port: requestPort, Data: act{Do: "wait"}.String()})
		s.expectNotes(other, "waiting")
		s.succeed(s.tell(other, order{Do: "upload", How: "hold", Peer: "program", Port: streamPort, Data: act{Do: "read"}.String()}))
		s.restart(other)
		if r := wait(); r.Code == "" || r.Code == "ETIMEDOUT" || r.NotRun {
			s.Errorf("the request has the result %v, want the prompt failure of a call that has run", r)
		}
		s.expectNotesInAnyOrder(s.program, "reset", "gap")
	}},
}

// leaveUnconfirmed returns a stopped member that has not confirmed three messages of the program.
func (s *stage) leaveUnconfirmed() *member {
	other := s.start("other", inGo)
	s.checkRecovery(other)
	s.freeze(other)
	s.succeed(s.fromProgram(order{Do: "send", Peer: "other", Port: sendPort, Data: numbered, Count: 3}))
	s.expect(s.fromProgram(order{Do: "flush", Timeout: 200}), result{Code: "EUNCONFIRMED", Unconfirmed: 3})
	return other
}

// freeze returns when the signal has taken effect.
func (s *stage) freeze(m *member) {
	s.signal(m, syscall.SIGSTOP)
	var status syscall.WaitStatus
	_, err := syscall.Wait4(m.process.Process.Pid, &status, syscall.WUNTRACED, nil)
	check(s.T, err)
}

// restart kills a member in Go, and returns its successor.
func (s *stage) restart(m *member) *member {
	s.signal(m, syscall.SIGKILL)
	s.exitCode(m)
	return s.start(m.name, inGo)
}

// loseInNeighbour attaches another program to the program's node. More of its clients than an error lists lose a message
// to the member, whose successor is the result.
func (s *stage) loseInNeighbour(m *member) *member {
	cmd := exec.CommandContext(s.Context(), s.python, "-B", "../neighbour.py", s.socketOf(s.program))
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, append(os.Environ(), "PYTHONPATH="+s.pythonPath), s.Output()
	in, err := cmd.StdinPipe()
	check(s.T, err)
	out, err := cmd.StdoutPipe()
	check(s.T, err)
	check(s.T, cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it, unless it has exited
	lines := bufio.NewScanner(out)
	expect := func(want string) {
		if lines.Scan(); lines.Text() != want {
			s.Fatalf("the neighbour has printed %q, want %q", lines.Text(), want)
		}
	}
	expect("connected")
	s.freeze(m)
	check(s.T, in.Close())
	expect("12 are unconfirmed")
	m = s.restart(m)
	expect("12 are unconfirmed")
	return m
}

func (s *stage) socketOf(m *member) (socket string) {
	check(s.T, filepath.WalkDir(m.sockets, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSocket {
			socket = path
		}
		return err
	}))
	return socket
}
