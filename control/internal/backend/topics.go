package backend

import (
	"cmp"
	"context"
	"errors"
	"math"

	"kith/cluster/errcode"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/control/internal/programs"
	"kith/internal/oneway"
	"kith/node"
	"kith/port"
	"kith/topic"
)

func (c *clusterNetwork) topics() *topic.Hub { return c.node.Topics() }
func (o *openNetwork) topics() *topic.Hub    { return &o.node.Topics }

// hub returns the topics of one network.
func (b *Backend) hub(net admin.Network) (*topic.Hub, error) {
	if net == admin.NetBoth {
		return nil, exit.Errorf(exit.Usage, "", "a topic belongs to one network: use cluster or open")
	}
	n, err := b.network(net)
	if err != nil {
		return nil, err
	}
	return n.topics(), nil
}

// topicError adds a hint to an error of package topic.
func topicError(err error) error {
	if err == nil {
		return nil
	}
	class := errcode.Of(err)
	if errors.Is(err, topic.ErrClosed) && class.Socket == "ECLOSED" { // the hub closes some seconds before the local socket
		return exit.With(err, exit.NoNode, "the node is stopping; kith up -c FILE starts it again")
	}
	hint := topicHints[class.Socket]
	if e, ok := errors.AsType[*topic.FlushError](err); ok && len(e.Subscribers) == 0 {
		hint = "kith peers lists the connected nodes; in an open network, one of them must subscribe to the topic"
	} else if ok && errors.Is(err, topic.ErrRejected) {
		hint = "the key allow_topics of the subscriber must list this node as a publisher; kith status there shows whether it has too many streams"
	}
	return exit.With(err, exit.Code(class.Exit), hint)
}

var topicHints = map[string]string{
	"EMSGSIZE":     "split the data into several messages",
	"ENOTALLOWED":  "the key allow_topics of this node must list it to publish; a guest can neither publish nor subscribe",
	"EUNCONFIRMED": "kith topics shows the slowest reader, and kith members whether it is alive; --timeout waits longer",
}

func (b *Backend) OpenTopic(net admin.Network, name string) (*programs.Remote, error) {
	hub, err := b.hub(net)
	if err == nil {
		err = topic.CheckTopic(name)
	}
	if err != nil {
		return nil, topicError(err)
	}
	return publisher{hub, name}.remote(), nil
}

func (b *Backend) Publisher(net admin.Network, name string) (admin.Publisher, error) {
	r, err := b.OpenTopic(net, name)
	if err != nil {
		return admin.Publisher{}, err
	}
	return admin.Publisher{Send: r.Send, Explain: r.Explain}, nil
}

func (b *Backend) OpenTopics(net admin.Network) (*programs.Remote, error) {
	hub, err := b.hub(net)
	if err != nil {
		return nil, topicError(err)
	}
	r := publisher{hub: hub}.remote()
	r.Topic = func(name string) programs.Sender { return publisher{hub, name} } // the hub checks the name
	return r, nil
}

// A publisher makes a topic look like a port of mode send.
type publisher struct {
	hub   *topic.Hub
	topic string
}

func (p publisher) remote() *programs.Remote {
	return &programs.Remote{
		Sender: p, Explain: topicError, Close: func() {}, Room: p.room,
		Info: programs.Connected{Name: p.topic, Mode: port.Send.String(), MaxMessage: topic.MaxMessage},
	}
}

func (p publisher) Send(ctx context.Context, data []byte) error {
	return p.hub.Publish(ctx, p.topic, data)
}

func (p publisher) TrySend(data []byte) bool { return p.hub.TryPublish(p.topic, data) }

// room has no limit of its own, because a full log makes room within a second. Validate may reject any message, which
// has to fail its own call.
func (p publisher) room() oneway.Room {
	if p.hub.Validate != nil {
		return oneway.Room{}
	}
	return oneway.Room{Bytes: math.MaxInt32, MaxMessage: cmp.Or(p.hub.MaxMessage, topic.MaxMessage)}
}

func (publisher) RequestIndex(context.Context, uint32, []byte) ([]byte, error) {
	return nil, &port.ModeError{Mode: port.Send}
}

type flushArgs struct {
	Net     admin.Network `json:"net"`
	Topic   string        `json:"topic"`
	Timeout admin.Timeout `json:"timeout"`
}

func (o operations) flush(ctx context.Context, a flushArgs) (none, error) {
	hub, err := o.hub(a.Net)
	if err != nil {
		return none{}, err
	}
	ctx, cancel := a.Timeout.Context(ctx, admin.FlushTimeout)
	defer cancel()
	if a.Topic == "" {
		return none{}, topicError(hub.Flush(ctx))
	}
	return none{}, topicError(hub.FlushTopic(ctx, a.Topic))
}

type topicArgs struct {
	Net   admin.Network `json:"net"`
	Topic string        `json:"topic"`
}

func (o operations) subscribe(ctx context.Context, a topicArgs) (admin.Stream, error) {
	hub, err := o.hub(a.Net)
	if err != nil {
		return nil, err
	}
	sub, err := hub.Subscribe(a.Topic)
	if err != nil {
		return nil, topicError(err)
	}
	return func(yield func(any) bool) {
		defer sub.Close()
		if !yield(nil) {
			return
		}
		var from node.Ref
		body := &frames.PublicationBody{From: from.String()} // for all messages, because that text takes a microsecond
		for m, err := range sub.Messages(ctx) {
			var item any
			if gap, ok := errors.AsType[*topic.GapError](err); ok {
				item = gapOf(gap)
			} else if err == nil {
				if m.From != from {
					from, body.From = m.From, m.From.String()
				}
				body.Seq, body.Topic, body.Publisher, body.Data = m.Seq, m.Topic, m.Publisher, m.Data
				item = body
			}
			if item == nil || !yield(item) { // other errors mean that the node or the caller has stopped
				return
			}
		}
	}, nil
}

func gapOf(e *topic.GapError) admin.Publication {
	return admin.Publication{
		Schema: admin.Schema, Topic: e.Topic, From: e.From.String(), Publisher: e.Publisher,
		Gap: &admin.Gap{Count: e.Count, Reason: e.Reason.String(), Message: e.Error()},
	}
}

func (o operations) topicList(_ context.Context, a topicArgs) (admin.Topics, error) {
	doc := admin.Topics{Schema: admin.Schema, Topics: []admin.Topic{}}
	networks, err := o.networks(a.Net)
	for _, n := range networks {
		for _, s := range topicStats(n.topics(), a.Topic) {
			doc.Topics = append(doc.Topics, topicOf(n.name(), &s))
		}
	}
	return doc, err
}

// topicStats returns one topic, or all if the name is empty.
func topicStats(hub *topic.Hub, name string) []topic.Stats {
	if name == "" {
		return hub.Stats()
	}
	if s, ok := hub.TopicStats(name); ok {
		return []topic.Stats{s}
	}
	return nil
}

func topicOf(net admin.Network, s *topic.Stats) admin.Topic {
	t := admin.Topic{
		Network: net, Topic: s.Topic, Rate: math.Round(s.Rate*100) / 100,
		Published: s.Published.Messages, PublishedBytes: s.Published.Bytes, Received: s.Received.Messages, ReceivedBytes: s.Received.Bytes,
		Subscribers: s.Subscribers, Subscriptions: s.Subscriptions, Buffered: s.Buffered, Slowest: s.Slowest, Behind: s.Behind, Gaps: s.Gaps,
	}
	for _, n := range s.Lost {
		t.Lost += n
	}
	return t
}
