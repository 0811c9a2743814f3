package problem

import (
	"slices"
	"strconv"
	"time"
)

// A Kind is a stable name of a kind of Problem.
type Kind string

// All kinds. Each has a row in kinds.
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
	NoListener  Kind = "no-listener"
	Service     Kind = "service"
	Calls       Kind = "calls"
	Forward     Kind = "forward"
	NoProvider  Kind = "no-provider"
	Topic       Kind = "topic"
	Invitation  Kind = "invitation"
	NoSigner    Kind = "no-signer"
	Limit       Kind = "limit"
	Capacity    Kind = "capacity"
	Config      Kind = "configuration"
	Rules       Kind = "rules"
	Light       Kind = "light"
	Congestion  Kind = "congestion"
)

// A declaration has what all problems of a kind have in common.
type declaration struct {
	kind Kind
	// A detector may raise the severity of one problem, and may set NotReady.
	severity Severity
	notReady bool
	// grace is how long the cause must last before it is a problem.
	grace time.Duration
	// hiddenBy has the kinds that explain this one, or during which the node cannot know about it.
	hiddenBy []Kind
	// announced continues the sentence "db reports …". If it is empty, each node finds the problem for itself, and
	// neither announces it nor believes others.
	announced string
	log       logging
	// endsWithSuccess means that only a repair ends the problem, and neither time nor the removal of its subject.
	endsWithSuccess bool
}

// A logging says when the start of a problem is logged. Its end is logged if its start was.
type logging uint8

const (
	whenSettled logging = iota // after settle
	whenGrown                  // after settle, and again when it affects more members
	atOnce                     // so that a program that runs briefly shows it too, and again when its title changes
	elsewhere                  // not here: Start and packages gossip and cert have more details
)

// The values of declaration.grace.
const (
	// relayTime is how long a node may need to find a relay.
	relayTime = 10 * time.Second
	// providerGrace lets the only provider restart, and members that were started together join.
	providerGrace = 10 * time.Second
	// signerGrace lets the machine of a signer reboot. With the default lifetimes, the first certificate expires
	// after eight hours.
	signerGrace = 5 * time.Minute
)

// kinds is in the order of rank: of two problems with the same severity, the one that may explain the other comes first.
var kinds = []declaration{
	{kind: Superseded, severity: Failure, notReady: true, log: elsewhere},
	{kind: CutOff, severity: Failure, endsWithSuccess: true},
	{kind: NotJoined, severity: Failure, notReady: true, log: elsewhere, endsWithSuccess: true},
	{kind: Alone, severity: Failure},
	{kind: NewKey, announced: "a new key that needs a restart"},
	{kind: Certificate, log: elsewhere, endsWithSuccess: true, announced: "a certificate or revocation list that expires soon or is invalid"},
	{kind: Dead, severity: Failure, log: whenGrown},
	{kind: Duplicate, severity: Failure, log: elsewhere},
	{kind: Congestion}, // it ends by itself, and announcing it would add to the load
	{kind: Suspect},
	{kind: NoSigner, grace: signerGrace, endsWithSuccess: true, hiddenBy: []Kind{CutOff, Alone, NotJoined}},
	{kind: Files, log: elsewhere, endsWithSuccess: true, announced: "certificates or keys that cannot be used or saved"},
	{kind: Revocation, announced: "a revocation list that is not in effect"},
	{kind: Unreachable, grace: relayTime, endsWithSuccess: true, hiddenBy: []Kind{CutOff, Alone}, announced: "being unreachable for other members"},
	{kind: Limit, endsWithSuccess: true, announced: "ports, addresses or certificates that do not fit into a record"},
	{kind: Port, announced: "a problem with a port"},
	{kind: Forward, severity: Failure, announced: "a forward that cannot listen"},
	{kind: NoProvider, severity: Failure, grace: providerGrace, announced: "a forward without a provider"},
	// Each node sees a lost service for itself. If its calls fail, it announces Calls.
	{kind: Service, grace: providerGrace, hiddenBy: []Kind{CutOff, NotJoined}},
	{kind: Calls, announced: "calls that keep failing"},
	{kind: NoListener, announced: "no listener seen"},
	{kind: Capacity, announced: "a capacity that is nearly used up"},
	{kind: Topic, announced: "lost messages of a topic"},
	{kind: Invitation, announced: "an invitation that expires or is unknown"},
	{kind: Config, log: atOnce, announced: "a problem with the configuration"},
	{kind: Light},
	{kind: Rules}, // it can be intended, and an announced problem fails kith doctor at every member
}

// Kinds returns all kinds in the order of rank.
func Kinds() (all []Kind) {
	for _, d := range kinds {
		all = append(all, d.kind)
	}
	return all
}

// rank puts the kinds of later versions last.
func (k Kind) rank() int {
	if i := slices.IndexFunc(kinds, func(d declaration) bool { return d.kind == k }); i >= 0 {
		return i
	}
	return len(kinds)
}

func (k Kind) declaration() declaration {
	if i := k.rank(); i < len(kinds) {
		return kinds[i]
	}
	return declaration{kind: k, announced: "a problem of the kind " + strconv.Quote(string(k))}
}

// To add a kind of problem:
//
//  1. cluster/internal/problem/kinds.go: add a constant, and a row to kinds. Its place is the rank, and its columns decide the
//     severity, the delay, the announcement and the logging.
//  2. Write the detector, a function from a View to problems, and call it in Tracker.detect. If there can be several at once,
//     give each a Subject that does not change while it lasts. It ends without the word "solved", unless its kind has
//     endsWithSuccess or its detector sets works. core.view in cluster/status_problems.go fills the View; the daemon reports
//     states through internal/parts.
//  3. Export the constant in cluster/status_problems.go, add a row to docs/reference/OPERATIONS.md, and run go test
//     ./internal/check -run API -update.
//
// The status, the doctor, the dashboard, kith_problems and the alerts need no change.
