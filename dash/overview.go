package dash

import (
	"time"

	"kith/cluster"
)

// Schema is the version of an Overview. Later versions of the same schema only add fields.
const Schema = 1

// An Overview is a cluster as one node sees it: the answer of /api/v1/overview. Texts from other nodes are
// safe to print, but are not HTML.
//
// In a stream, the first event is an Overview, and each further one has only what has changed: a missing
// field is as before.
type Overview struct {
	Schema int       `json:"schema"`
	Now    time.Time `json:"now"`
	// After is set in the first event of a resumed stream: Events and Samples are only those that the
	// reader does not have.
	After    time.Time `json:"after,omitzero"`
	Node     *Self     `json:"node,omitempty"`
	Headline *Headline `json:"headline,omitempty"`
	// Problems are what an operator should know, the most severe first: those of this node, and those that
	// other members report.
	Problems []Problem `json:"problems,omitzero"`
	// Steps say how to add the second member. They are empty if there is one.
	Steps []Step `json:"steps,omitzero"`
	// Members include this node and the full members that have died in the last 24 hours. In a stream they are
	// only those that have changed, and Gone has the ids of those that are no longer listed.
	Members []Member `json:"members,omitzero"`
	Gone    []string `json:"gone,omitempty"`
	// Fleet counts the other members that are light.
	Fleet *Fleet `json:"light_members,omitempty"`
	// Services are at most 500 of those of all members, and MoreServices the number of the others. In a stream,
	// both are sent together.
	Services     []Service `json:"services,omitzero"`
	MoreServices int       `json:"more_services,omitempty"`
	// Calls are those of this node to at most 200 services. A stream sends them when one has changed.
	Calls []ServiceCalls `json:"calls,omitzero"`
	// Ports are those of this node.
	Ports []Port `json:"ports,omitzero"`
	// Links are at most 100 HTTP services of members. They are empty unless the node runs a proxy.
	Links []Link `json:"links,omitzero"`
	// Connections are those of this node.
	Connections *Connections `json:"connections,omitempty"`
	// UDP has the forwards and ports of this node that carry UDP.
	UDP []cluster.UDPStats `json:"udp,omitzero"`
	// Topics are at most 100 of those of this node, and MoreTopics the number of the others. In a stream,
	// both are sent together.
	Topics     []Topic `json:"topics,omitzero"`
	MoreTopics int     `json:"more_topics,omitempty"`
	// Events are the last ones, the oldest first. A resumed stream may repeat some.
	Events []Event `json:"events,omitzero"`
	// ProblemEvents are the last ones, the oldest first. A stream sends all of them when there is a new one.
	ProblemEvents []ProblemEvent `json:"problem_events,omitzero"`
	// ServiceEvents are listed and sent in the same way.
	ServiceEvents []ServiceEvent `json:"service_events,omitzero"`
	// Samples are those of the last five minutes, the oldest first.
	Samples []Sample `json:"samples,omitzero"`

	view    *view     // from which it was made
	run     uint64    // of the node
	sampled time.Time // of the last sample
}

// Self is the node that answers.
type Self struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	SPIFFEID string    `json:"spiffe_id,omitempty"`
	Kith     string    `json:"kith,omitempty"` // the version of Kith
	Started  time.Time `json:"started"`
}

// Connections counts the resumption of the node's connections, dialled and accepted ones.
type Connections struct {
	Waiting int    `json:"waiting"` // for a new session, now
	Resumed uint64 `json:"resumed"` // how often one has continued since the start
}

// A Headline answers whether the cluster is healthy.
type Headline struct {
	Level Level  `json:"level"`
	Text  string `json:"text"`           // "ams-2 is dead"
	Rest  string `json:"rest,omitempty"` // "5 of 6 members are alive"
}

// A Level says how urgent something is.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Info    Level = "info"    // nothing is wrong, but there is something to do
	Warning Level = "warning" // everything works, but a person should look at it
	Failure Level = "failure" // members or services are unavailable
)

// A Problem is a cluster.NodeProblem.
type Problem struct {
	Kind     string           `json:"kind"`
	Severity Level            `json:"severity"` // Warning or Failure
	Since    time.Time        `json:"since"`
	Title    string           `json:"title"`
	Why      string           `json:"why"`
	Do       []cluster.Action `json:"do"`
	Members  []string         `json:"members,omitempty"` // their ids
	NotReady bool             `json:"notReady,omitempty"`
}

// A Step is one of several things to do, one after the other.
type Step struct {
	Text     string   `json:"text"`
	Commands []string `json:"commands"`
}

// The states of a Member. NotHeard means that this node considers the member dead, but no other confirms
// it: perhaps this node is cut off.
const (
	Alive    = "alive"
	Suspect  = "suspect"
	Dead     = "dead"
	Left     = "left"
	NotHeard = "not heard"
)

// A Member is one of the cluster's nodes.
type Member struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	SPIFFEID string    `json:"spiffe_id,omitempty"`
	State    string    `json:"state"`
	Since    time.Time `json:"since"` // when it entered the state
	Self     bool      `json:"self,omitempty"`
	Address  string    `json:"address,omitempty"`
	Started  time.Time `json:"started"` // when the node started
	// Observed reports that this node measures the heartbeats of the member. Others do so for the rest.
	Observed bool `json:"observed,omitempty"`
	// Expires is when the member's certificate expires, and Issued when it became valid.
	Expires time.Time `json:"expires,omitzero"`
	Issued  time.Time `json:"issued,omitzero"`
	// ProcessKey is that of gossip.Member. The page then warns later of the expiry.
	ProcessKey bool `json:"process_key,omitempty"`
	// Kith is the member's version of Kith. Health is OK, or the severity of the worst problem that it reports about
	// itself. Each is missing if it is unknown.
	Kith   string `json:"kith,omitempty"`
	Health Level  `json:"health,omitempty"`
	// Relayed reports that the session with the member runs through a relay or, without a session, that a dial
	// would begin at one.
	Relayed bool `json:"relayed,omitempty"`
	// Services names those that the member offers, for people: "port 22, @web".
	Services string `json:"services,omitempty"`

	Measured
}

// Measured has what changes all the time. A stream sends it every five seconds.
type Measured struct {
	// Seen is when this node last received gossip from the member. Unless that is Observed, an old time means nothing.
	Seen time.Time `json:"seen,omitzero"`
	// RTT is the round trip time in milliseconds, and Carrier, BytesIn and BytesOut are about the session
	// with the member. They are missing if there is none.
	RTT      float64 `json:"rtt,omitempty"`
	Carrier  string  `json:"carrier,omitempty"` // "tcp", "quic", "websocket" or "relay"
	BytesIn  uint64  `json:"bytesIn,omitempty"`
	BytesOut uint64  `json:"bytesOut,omitempty"`
}

// A Port is a service of this node.
type Port struct {
	Port uint16 `json:"port"`
	Name string `json:"name"`
	Mode string `json:"mode"`
	// Rate is the number of calls per second in the last sample, and Failed the share of failed calls in
	// the last five minutes.
	Rate   float64 `json:"rate"`
	Failed float64 `json:"failed"`
	// P50 and P99 are upper limits in milliseconds for half of the calls of the last five minutes and for 99 %.
	// They are missing if there were too few calls. A value above 269 s means only that they took longer than 268 s.
	P50 float64 `json:"p50,omitempty"`
	P99 float64 `json:"p99,omitempty"`
	// Callers are the members that call the port, the most frequent first.
	Callers []Caller `json:"callers,omitempty"`
	// Busy counts the calls that the port has rejected since it was opened, and Timeouts those that it has not
	// answered in time.
	Busy     uint64 `json:"busy,omitempty"`
	Timeouts uint64 `json:"timeouts,omitempty"`
	// LastError is that of the latest call that has failed.
	LastError string `json:"last_error,omitempty"`
	// Health says whether a call would succeed now.
	Health cluster.PortHealth `json:"health"`
}

// A Caller is a member that calls a port.
type Caller struct {
	Name     string `json:"name"`
	Calls    uint64 `json:"calls"` // since the port was opened
	ID       string `json:"id,omitempty"`
	SPIFFEID string `json:"spiffe_id,omitempty"`
}

// An Event is something that has happened to a member.
type Event struct {
	Time time.Time `json:"time"`
	Kind string    `json:"kind"` // as in kith events: "joined", "suspect", "dead"
	// State is that of the member after the event.
	State    string `json:"state"`
	ID       string `json:"id"`
	Name     string `json:"name"`
	SPIFFEID string `json:"spiffe_id,omitempty"`
	Text     string `json:"text"` // continues the name: "is dead: 3 of 5 observers agree"
}

// A ProblemEvent is the start or the end of a Problem. Dead and suspect members have an Event instead.
type ProblemEvent struct {
	Time     time.Time `json:"time"`
	Kind     string    `json:"kind"`
	Severity Level     `json:"severity"`
	Title    string    `json:"title"`
	// Ended is set for each end, and Solved too if something has worked since.
	Ended  bool `json:"ended,omitempty"`
	Solved bool `json:"solved,omitempty"`
	// CallsStopped is set for the end of failing calls if only no more were made.
	CallsStopped bool `json:"calls_stopped,omitempty"`
}

// A ServiceEvent reports that a service has Lost its last provider, or else that it has one again.
type ServiceEvent struct {
	Time    time.Time `json:"time"`
	Service string    `json:"service"`
	Lost    bool      `json:"lost,omitempty"`
	Text    string    `json:"text"` // continues the name: "has lost its last provider, bee"
}

// A Sample has measurements of one moment.
type Sample struct {
	Time time.Time `json:"time"`
	// Phi is the time since the last heartbeat of each observed member, by its id, as a multiple of the
	// usual interval.
	Phi map[string]float64 `json:"phi"`
	// Rate is the number of calls per second since the sample before, by port.
	Rate map[uint16]float64 `json:"rate"`
}
