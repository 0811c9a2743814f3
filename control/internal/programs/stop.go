package programs

import (
	"encoding/json"
	"io"
	"net"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
)

// A Stop is the result of a node's orderly stop.
type Stop struct {
	Publications error // why subscribers may lack some; nil if they have confirmed all
	Unhandled    int   // accepted one-way messages
}

// A stopReport is the last frame for a program. Without it, the program cannot know whether its data has arrived.
type stopReport struct {
	Sends        *admin.FrameError `json:"sends,omitempty"`
	Publications *admin.FrameError `json:"publications,omitempty"`
	Unhandled    int               `json:"unhandled,omitempty"`
	Posts        uint64            `json:"posts,omitempty"` // that the node has read; the program may have written more
	// Abandoned has the operations that have begun, and get no further answer. Any other without an answer has not begun.
	// It is never missing, because a node of 0.9.0 makes no such promise.
	Abandoned []uint32 `json:"abandoned"`
}

// CloseAfter is Close for a node that has stopped in order. It tells the programs the result.
func (s *Server) CloseAfter(stop Stop) {
	s.stopped.Store(&stop)
	s.Close()
}

// reportStop is called when all operations have finished. It does not wait, because c.ctx is cancelled.
func (c *programConn) reportStop(abandoned []uint32) {
	stop := c.server.stopped.Load()
	if stop == nil {
		return
	}
	report := stopReport{Unhandled: stop.Unhandled, Posts: c.posts.read, Abandoned: append([]uint32{}, abandoned...)}
	if err := c.flushSent(c.ctx); err != nil {
		report.Sends = new(admin.Describe(err))
	}
	if err := joinErrors(c.takeRefusals(topicKind), stop.Publications); err != nil {
		report.Publications = new(admin.Describe(err))
	}
	text, _ := json.Marshal(report) // it has only texts and numbers
	c.out.Add(frames.Event, 0, nil, text)
}

// awaitReportRead returns when the program has closed its side, or at the deadline of conn. If conn were closed at once, a
// write of the program could fail first, and Node.js would then discard the unread report.
func (c *programConn) awaitReportRead(conn net.Conn) {
	half, ok := conn.(interface{ CloseWrite() error })
	if ok && c.server.stopped.Load() != nil && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, conn) // these operations do not begin, as the report has promised
	}
}
