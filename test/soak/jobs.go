//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// A job is a topic that has one message, and whose name is never used again. Only the permanent members publish
// and subscribe to jobs, because a stream that is never closed would accumulate there.
func jobTopic(publisher *generation, job uint64) string {
	return fmt.Sprintf("job.%s.%d", publisher.member.name, job)
}

// firstJobs are published at once, because a node closes idle streams only in a root with more than 32 topics.
const firstJobs = 40

// A jobInbox has what one subscriber has received of the jobs, which may arrive in any order.
type jobInbox struct {
	mu      sync.Mutex
	settled map[string]bool        // topics whose message was delivered, or counted in a gap
	excused map[*generation]uint64 // the last job that a gap of unknown size may stand for
}

func newJobInbox() *jobInbox {
	return &jobInbox{settled: map[string]bool{}, excused: map[*generation]uint64{}}
}

func (in *jobInbox) settle(topic string) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.settled[topic] {
		return violation("the message of %s is delivered or counted as lost twice", topic)
	}
	in.settled[topic] = true
	return nil
}

func (in *jobInbox) gap(publisher *generation, topic string, count uint64) error {
	if count > 1 {
		return violation("%s has one message, but a gap of %d", topic, count)
	}
	if count == 1 {
		return in.settle(topic)
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.excused[publisher] = publisher.lastJob.Load()
	return nil
}

func (in *jobInbox) missing(publisher *generation) (topics []string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for job := in.excused[publisher] + 1; job <= publisher.lastJob.Load(); job++ {
		if topic := jobTopic(publisher, job); !in.settled[topic] {
			topics = append(topics, topic)
		}
	}
	return topics
}

func (s *soak) publishJobs(g *generation) {
	for job := uint64(1); job <= firstJobs || rest(g.sending, jobPause); job++ {
		g.lastJob.Store(job)
		if _, err := g.do("POST", "publish?topic="+jobTopic(g, job), s.newRecord(g.number, job, false).encoded); err != nil {
			s.fail("%v cannot publish a job: %v", g, err)
			return
		}
	}
}

func (s *soak) subscribeToJobs(g *generation) error {
	if !g.member.permanent {
		return nil
	}
	body, err := g.open(context.Background(), "GET", "subscribe?topic=job.*", nil, nil)
	if err != nil {
		return err
	}
	g.jobs = newJobInbox()
	go s.follow(g, body, s.receiveJob)
	return nil
}

func (s *soak) receiveJob(g, publisher *generation, p publication) error {
	if p.Gap != nil {
		s.journal.Printf("  gap at %v on %s of %v: %+v", g, p.Topic, publisher, *p.Gap)
		s.count(jobs+": gaps with the reason "+p.Gap.Reason, 1)
		return g.jobs.gap(publisher, p.Topic, p.Gap.Count)
	}
	r, err := parseRecord(append(p.Base64, p.Text...))
	if err != nil {
		return err
	}
	if r.Stream != publisher.number || p.Seq != 1 || p.Topic != jobTopic(publisher, r.Seq) {
		return violation("message %d of %s contains %+v", p.Seq, p.Topic, r.header)
	}
	s.verified(flow{jobs, publisher.member.name, g.member.name}, r)
	return g.jobs.settle(p.Topic)
}

// awaitJobs runs after each fault, because a gap of unknown size in a later one would excuse all earlier losses.
func (s *soak) awaitJobs() error { return s.await("jobs are missing without a gap", s.missingJobs) }

func (s *soak) missingJobs() (err error) {
	for _, m := range s.permanent() {
		for _, publisher := range s.permanent() {
			if topics := m.current.jobs.missing(publisher.current); len(topics) > 0 {
				err = errors.Join(err, fmt.Errorf("%s lacks %v", m.name, topics))
			}
		}
	}
	return err
}

// awaitClosedJobs takes about a minute. A node may keep the stream that each publisher of jobs leaves open for the
// pattern, and one of topics.go for each ID: that of a revoked ID stays for a day, but none of an earlier generation.
func (s *soak) awaitClosedJobs() error {
	ids := map[string]bool{}
	for _, g := range s.generations {
		id, _, _ := strings.Cut(g.ref, "/")
		ids[id] = true
	}
	limit := len(ids) + len(s.permanent())
	for _, m := range s.permanent() {
		var open int
		err := s.await(m.name+" keeps finished streams", func() (err error) {
			open, err = m.topicStreams(s.ctx)
			if err == nil && open > limit {
				return fmt.Errorf("it has %d streams, want at most %d", open, limit)
			}
			return err
		})
		if err != nil {
			return err
		}
		s.note("%s has %d topic streams after it has published %d jobs.", m.name, open, m.current.lastJob.Load())
	}
	return nil
}

// metricsAddr is the key dash of each node.
const metricsAddr = "127.0.0.1:7001"

func (m *member) topicStreams(ctx context.Context) (open int, err error) {
	client := http.Client{Timeout: *patience, Transport: &http.Transport{
		DisableKeepAlives:  true,
		DisableCompression: true,
		DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
			return onMachine(m, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, addr) })
		},
	}}
	answer, err := client.Get("http://" + metricsAddr + "/metrics")
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(text), `kith_capacity_used{capacity="topic_streams"}`)
	if _, err := fmt.Sscan(value, &open); err != nil {
		return 0, fmt.Errorf("topic_streams in the metrics (%s): %w", answer.Status, err)
	}
	return open, nil
}
