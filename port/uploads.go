package port

import (
	"math/bits"
	"slices"
)

// The peer reserves the whole size of a request when its first fragment arrives, and rejects it if its budget is used
// up. If all streams began at once, six senders with 60 Clients and 1 MiB for each would lose 102 of their 360 requests.
// So a stream needs a place to send large requests. It waits only for requests of less than twice its own size, which
// would have taken about as much of the link if they had been interleaved with it.

// A stream gets a place unless maxUploads streams with maxUploadBytes have one. The first is what a single stream
// interleaves, and the second keeps a long link full of smaller requests.
const (
	maxUploads     = maxInterleaved
	maxUploadBytes = 8 << 20
)

// An upload is the place that a sendQueue has or waits for.
type upload struct {
	request *outMessage // for which it was wanted; nil if there is no place
	size    int
	waiting bool
}

// uploads has the places of a session. link.mu protects it.
type uploads struct {
	classes []uploadClass // each has twice the sizes of the one before
	waiting int
}

type uploadClass struct {
	places  int
	bytes   int64
	waiting []*sendQueue
}

func (u *uploads) classOf(size int) *uploadClass {
	i := bits.Len(uint(size / smallSize))
	for len(u.classes) <= i {
		u.classes = append(u.classes, uploadClass{})
	}
	return &u.classes[i]
}

// updateUploadLocked must be called when o has entered or left q. The caller wakes the session's writer.
func (l *link) updateUploadLocked(q *sendQueue, o *outMessage) {
	if o.kind != kindRequest || q == &l.smallQueue || q.first == q.upload.request || q.hasBegun() {
		return
	}
	if q.upload.request != nil {
		l.uploads.leave(q)
	}
	if q.first != nil {
		l.uploads.enter(q)
	}
	l.startUploadsLocked()
}

func (u *uploads) enter(q *sendQueue) {
	q.upload = upload{request: q.first, size: len(q.first.data), waiting: true}
	c := u.classOf(q.upload.size)
	c.waiting = append(c.waiting, q)
	u.waiting++
}

func (u *uploads) leave(q *sendQueue) {
	c := u.classOf(q.upload.size)
	if q.upload.waiting {
		c.waiting = slices.DeleteFunc(c.waiting, func(other *sendQueue) bool { return other == q })
		u.waiting--
	} else {
		c.places--
		c.bytes -= int64(q.upload.size)
	}
	q.upload = upload{}
}

// startUploadsLocked hands out the free places. Each class has at least one, so that smaller requests cannot starve it.
func (l *link) startUploadsLocked() {
	places, bytes := 0, int64(0) // of the smaller classes
	for i := range l.uploads.classes {
		c := &l.uploads.classes[i]
		for len(c.waiting) > 0 && (c.places == 0 || places+c.places < maxUploads || bytes+c.bytes < maxUploadBytes) {
			q := c.waiting[0]
			c.waiting = slices.Delete(c.waiting, 0, 1)
			l.uploads.waiting--
			c.places++
			c.bytes += int64(q.upload.size)
			q.upload.waiting = false
			l.scheduleLocked(q)
		}
		places += c.places
		bytes += c.bytes
	}
}

// hasBegun reports whether the peer has a part of one of the messages.
func (q *sendQueue) hasBegun() bool {
	for o, n := q.first, 0; o != nil && n < maxInterleaved; o, n = o.next, n+1 {
		if o.begun {
			return true
		}
	}
	return false
}

// waitingUploads returns how many requests of a stream may be waiting for a place at the peer when draining begins. They
// would have begun without places, so they count as accepted work. Otherwise a stop fails 22 of 30 uploads.
func (l *link) waitingUploads(st *serverStream) int {
	if closed := code(st.closed.Load()); closed != 0 && closed != codeDraining {
		return 0
	}
	own := 0
	for _, a := range l.partialRequests {
		if a.call != nil && a.call.stream == st {
			own++
		}
	}
	if own == len(l.partialRequests) { // no other stream has a place
		return 0
	}
	return max(maxInterleaved-own, 0)
}

// takeWaitingUpload reports whether a large request that begins is one of these. The caller holds link.reading.
func (st *serverStream) takeWaitingUpload() bool {
	if st.ack == nil || st.ack.uploads == 0 || st.svc.removed.Load() {
		return false
	}
	st.ack.uploads--
	return true
}
