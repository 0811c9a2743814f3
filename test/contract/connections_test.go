//go:build unix

package contract

import (
	"errors"
	"io"
	"syscall"
	"time"

	"kith/port"
)

var connections = []situation{
	{promise: "An upload that ends is complete", run: expectUpload("end", "half complete")},
	{promise: "An upload can be reset", run: expectUpload("reset", "reset")},
	{
		promise: "Closing a connection ends its data normally",
		run:     expectUpload("close", "half complete"),
		except:  []exception{{nodeAPI | python, "`destroy` and `close` reset it, unless `end` was called", expectUpload("close", "reset")}},
	},
	{
		promise: "A block that disposes of a connection resets an unfinished upload",
		run:     expectUpload("throw", "reset"),
		except:  []exception{{inGo, "`defer conn.Close()` ends it normally, so call `Reset` after an error", expectUpload("throw", "half complete")}},
	},
	{promise: "Such a block completes an upload that has ended", run: expectUpload("end, leave", "half complete")},
	{
		promise: "Such a block ends a connection normally if it has written nothing",
		run:     expectUnused("empty"),
		except:  []exception{{nodeAPI | python, "it needs `end` too", expectUnused("reset")}},
	},
	{
		promise: "Such a block ends the data normally if it has read the peer's end",
		run:     expectUpload("read, leave", "half complete"),
		except:  []exception{{nodeAPI | python, "it needs `end` too", expectUpload("read, leave", "reset")}},
	},
	{
		promise: "An unfinished upload is reset when the program no longer references it",
		run:     expectUpload("forget", "reset"),
		except:  []exception{{inGo | nodeP2PNat | nodeAPI | python, "it can stay open until the program ends", nil}},
	},
	{
		promise: "A write that the program no longer waits for is still sent completely",
		run:     expectUpload("give up", "half tail complete"),
		except:  []exception{{inGo, "after its deadline, `Write` returns how much it has sent", nil}},
	},
	{promise: "A reply that cuts an upload short reaches a program that reads while it writes", run: expectEarlyReply("read meanwhile")},
	{
		promise: "A reply that cuts an upload short can be read after the write has failed",
		run:     expectEarlyReply("read afterwards"),
		except:  []exception{{nodeAPI, "a failed write destroys a `Duplex`, so begin to read before you write", nil}},
	},
	{promise: "A reader can tell a complete upload from one that was reset", run: func(s *stage) {
		for how, want := range map[string]string{"close": "half complete", "reset": "reset"} {
			s.succeed(s.fromPeer(order{Do: "upload", How: how, Port: streamPort, Data: act{Do: "read"}.String()}))
			s.expectNotes(s.program, want)
		}
	}},
	{
		promise: "A connection ends normally when its handler returns, and is reset when that fails",
		run: func(s *stage) {
			for range 20 { // the handler's connection must not be taken for a forgotten one
				_, err := io.ReadAll(s.dial(act{Do: "nothing"}))
				check(s.T, err)
			}
			for _, do := range []string{"bug", "cancelled"} {
				if _, err := io.ReadAll(s.dial(act{Do: do, Text: "planned"})); !errors.Is(err, syscall.ECONNRESET) {
					s.Errorf("%s: reading ends with %v, want a reset", do, err)
				}
				s.expectLog("misbehave")
			}
		},
		except: []exception{{inGo, "a program accepts and closes connections itself", nil}},
	},
}

// expectUpload returns a check of what the peer sees of an upload that ends in this way.
func expectUpload(how, want string) func(*stage) {
	return func(s *stage) {
		a := act{Do: "read"}
		if how == "read, leave" {
			a.Do = "end, read"
		}
		// A block that resets its connection may throw.
		if r := s.fromProgram(order{Do: "upload", How: how, Port: streamPort, Data: a.String()}); r.Code != "" && want != "reset" {
			s.Errorf("the upload has the result %v", r)
		}
		s.expectNotes(s.peer, want)
	}
}

func expectEarlyReply(how string) func(*stage) {
	return func(s *stage) {
		o := order{Do: "flood", How: how, Port: streamPort, Data: act{Do: "reply", Text: "too large"}.String()}
		for range 20 { // the failure of the write races with the reply
			s.expect(s.fromProgram(o), result{Data: "?too large"})
		}
	}
}

func expectUnused(want string) func(*stage) {
	return func(s *stage) {
		s.succeed(s.fromProgram(order{Do: "dial", Port: streamPort}))
		s.expectNotes(s.peer, want)
	}
}

// dial opens a connection to the program. Its data begins with "?".
func (s *stage) dial(a act) *port.Conn {
	c, err := s.driver.node.Dial(s.Context(), "program:5")
	check(s.T, err)
	s.Cleanup(func() { _ = c.Close() }) // fails after a reset
	check(s.T, c.SetDeadline(time.Now().Add(patience)))
	_, err = c.Write([]byte(a.String()))
	check(s.T, err)
	return c.(*port.Conn)
}
