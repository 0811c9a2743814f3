// Package problem finds out what an operator should know about a node and its cluster.
//
// A [Tracker] has no clock, socket or goroutine: its caller passes a [View] of the node, at least every few
// seconds. It merges related symptoms into one [Problem], and remembers when each has begun.
package problem

// The files in reading order:
//
//	problem.go      the types, and the order of the list
//	tracker.go      what is remembered from one View to the next
//	changes.go      which problems have begun or are solved, for the log
//	announce.go     what other members learn about them, and when
//	reported.go     what other members have announced, in words
//	members.go      other members: dead, suspect, or silent because this node is cut off
//	node.go         this node
//	join.go         why it has not joined
//	certificate.go  certificates and revocation lists that expire soon or have expired
//	newkey.go       when a node must restart to use a new key
//	revocation.go   lists that are not in effect, and members that cannot enforce them
//	duplicate.go    two processes with one certificate
//	port.go         ports that reject or fail many calls
//	capacity.go     limited resources that are nearly used up
//	topic.go        subscribers that lose messages
//	invitation.go   reusable invitations that expire or are unknown
//	signer.go       a cluster that has lost its last signer
//	action.go       commands for the operator, and names in them

import (
	"cmp"
	"slices"
	"time"

	"kith/node"
)

// A Problem is a cluster.NodeProblem.
type Problem struct {
	Kind     Kind
	Severity Severity
	Since    time.Time
	Title    string     // one line, such as "ams-2 is dead"
	Why      string     // one or two sentences
	Do       []Action   // what to do now, the most useful first
	Members  []node.Ref // the affected members, if it is about members
	// NotReady means that callers should use other nodes until it is solved.
	NotReady bool
}

// A Kind is a stable name of a kind of Problem.
type Kind string

// All kinds.
const (
	Dead        Kind = "dead"
	Suspect     Kind = "suspect"
	CutOff      Kind = "cut-off"
	NotJoined   Kind = "not-joined"
	Alone       Kind = "alone"
	Certificate Kind = "certificate"
	Files       Kind = "certificate-files"
	NewKey      Kind = "new-key"
	Revocation  Kind = "revocation"
	Superseded  Kind = "superseded"
	Duplicate   Kind = "duplicate"
	Unreachable Kind = "unreachable"
	Port        Kind = "port"
	Topic       Kind = "topic"
	Invitation  Kind = "invitation"
	Limit       Kind = "limit"
	Config      Kind = "configuration"
	Rules       Kind = "rules"
)

// A Severity says how urgent a Problem is.
type Severity uint8

// The severities, in ascending order.
const (
	Warning Severity = iota
	Failure
)

// String returns "warning" or "failure".
func (s Severity) String() string {
	if s == Failure {
		return "failure"
	}
	return "warning"
}

// MarshalText returns the same text as String.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// rank has the kinds that explain others first.
var rank = []Kind{Superseded, CutOff, NotJoined, Alone, NewKey, Certificate, Dead, Duplicate, Suspect, NoSigner, Files, Revocation, Unreachable, Limit, Port, Capacity, Topic, Invitation, Config, Rules}

// sortProblems puts the most severe first, then those that explain others, then the latest.
func sortProblems(all []*Problem) {
	slices.SortStableFunc(all, func(a, b *Problem) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(slices.Index(rank, a.Kind), slices.Index(rank, b.Kind)),
			b.Since.Compare(a.Since), cmp.Compare(a.Title, b.Title))
	})
}

func isIsolation(p *Problem) bool { return p.Kind == CutOff || p.Kind == Alone }

// withoutConsequences removes problems that another one explains: a node with an invalid certificate hears
// no member, and one that hears no member has no relay.
func withoutConsequences(all []*Problem) []*Problem {
	invalid := slices.ContainsFunc(all, func(p *Problem) bool { return p.Kind == Certificate && p.NotReady })
	isolated := slices.ContainsFunc(all, isIsolation)
	return slices.DeleteFunc(all, func(p *Problem) bool {
		return invalid && isIsolation(p) || isolated && p.Kind == Unreachable
	})
}
