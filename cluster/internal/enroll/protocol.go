package enroll

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"kith/internal/invite"
	"kith/p2p"
)

// Both messages of kith-join/1 between members begin with a number that the asking member has chosen.
const (
	codeRequest = 0
	codeReply   = 1
	numberSize  = 4

	// maxTasks limits the messages that are being decided or written on a session: as many as each of the two
	// members has exchanges.
	maxTasks = 64
	// requestPause follows each received request, which costs two signature checks and perhaps a write. It allows
	// five times the rate at which a correct member sends.
	requestPause = 10 * time.Millisecond
)

// Protocol returns the protocol between members, with a function that leads to Member.Run.
func Protocol(run func(*p2p.Peer, p2p.MsgReadWriter) error) p2p.Protocol {
	return p2p.Protocol{Name: "kith-join", Version: 1, Length: 2, MaxMessage: numberSize + invite.MaxReply, Run: run}
}

// links are the sessions on which the protocol runs. The zero value is ready to use.
type links struct {
	mu     sync.Mutex // protects the fields below and those of the links; never held while waiting
	byPeer map[*p2p.Peer]*link
	added  chan struct{} // closed when a link is added; nil if no call waits for that
}

type link struct {
	rw    p2p.MsgReadWriter
	ended chan struct{}
	tasks sync.WaitGroup

	running int // tasks
	last    uint32
	waiting map[uint32]chan []byte // each has room for its reply
}

// Run reads the messages of one peer.
func (m *Member) Run(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
	l := m.links.add(peer, rw)
	defer m.links.remove(peer, l)
	for {
		msg, err := rw.ReadMsg()
		if err != nil {
			return err
		}
		if len(msg.Payload) < numberSize {
			return fmt.Errorf("a message of %d bytes", len(msg.Payload))
		}
		number, body := binary.BigEndian.Uint32(msg.Payload), msg.Payload[numberSize:]
		if msg.Code == codeReply {
			m.links.deliver(l, number, body)
			continue
		}
		if err := m.links.write(l, codeReply, number, func() []byte { return m.decide(body) }); err != nil {
			peer.Log().Debug("join dropped", "err", err)
		}
		time.Sleep(requestPause)
	}
}

func (all *links) add(peer *p2p.Peer, rw p2p.MsgReadWriter) *link {
	l := &link{rw: rw, ended: make(chan struct{}), waiting: make(map[uint32]chan []byte)}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byPeer == nil {
		all.byPeer = make(map[*p2p.Peer]*link)
	}
	all.byPeer[peer] = l
	if all.added != nil {
		close(all.added)
		all.added = nil
	}
	return l
}

func (all *links) remove(peer *p2p.Peer, l *link) {
	all.mu.Lock()
	delete(all.byPeer, peer)
	close(l.ended)
	all.mu.Unlock()
	l.tasks.Wait()
}

var errEnded = errors.New("the session has ended")

// write makes a message and sends it in the background, so that neither a slow disk nor a peer that does not
// read delays the caller.
func (all *links) write(l *link, code uint64, number uint32, body func() []byte) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	select {
	case <-l.ended:
		return errEnded
	default:
	}
	if l.running >= maxTasks {
		return fmt.Errorf("%d messages are waiting", maxTasks)
	}
	l.running++
	l.tasks.Go(func() {
		payload := append(binary.BigEndian.AppendUint32(nil, number), body()...)
		_ = l.rw.WriteMsg(p2p.Msg{Code: code, Payload: payload}) // if it fails, so does ReadMsg in Run
		all.mu.Lock()
		l.running--
		all.mu.Unlock()
	})
	return nil
}

// deliver ignores a reply that comes too late.
func (all *links) deliver(l *link, number uint32, reply []byte) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if c := l.waiting[number]; c != nil {
		delete(l.waiting, number)
		c <- reply
	}
}

// call sends a request to a peer and returns the reply.
func (all *links) call(ctx context.Context, peer *p2p.Peer, request []byte) ([]byte, error) {
	l, err := all.await(ctx, peer)
	if err != nil {
		return nil, err
	}
	reply := make(chan []byte, 1)
	all.mu.Lock()
	l.last++
	number := l.last
	l.waiting[number] = reply
	all.mu.Unlock()
	defer all.deliver(l, number, nil)
	if err := all.write(l, codeRequest, number, func() []byte { return request }); err != nil {
		return nil, err
	}
	select {
	case b := <-reply:
		return b, nil
	case <-l.ended:
		return nil, errEnded
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// await waits until Run has begun with a peer.
func (all *links) await(ctx context.Context, peer *p2p.Peer) (*link, error) {
	for {
		all.mu.Lock()
		if all.added == nil {
			all.added = make(chan struct{})
		}
		l, added := all.byPeer[peer], all.added
		all.mu.Unlock()
		if l != nil {
			return l, nil
		}
		select {
		case <-added:
		case <-peer.Done():
			return nil, errEnded
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
