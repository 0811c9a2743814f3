package problem

import (
	"crypto/x509"
	"slices"
	"time"

	"kith/cert"
	"kith/cluster/internal/pki"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/parts"
	"kith/node"
	"kith/topic"
)

// A View is what a node knows at a moment.
type View struct {
	Now     time.Time
	Name    string // of this node
	Cluster gossip.Summary
	Fleet   Fleet
	// Member returns a current or past member. For another id, the State is gossip.Unknown.
	Member func(node.ID) gossip.Member
	// Misses has the calls of the node that have found no port, no provider or no permission.
	Misses Misses
	// JoinErr is why the node has not joined, or nil.
	JoinErr error
	// NoProxyVariable is true if the node should use the HTTP proxy of its environment, and that has none.
	NoProxyVariable bool
	// Leaf is the certificate of the node, and FilesErr the reason why changed files are not used.
	Leaf     *x509.Certificate
	FilesErr error
	// ProcessKey means that Leaf endorses the key of the node.
	ProcessKey bool
	// Revoked says that Leaf is on a revocation list of the node, and Refusal that a peer has closed its
	// session for that reason: a revoked node may never receive the list. Both are usually nil.
	Revoked, Refusal error
	// RenewalErr is why the last automatic renewal of Leaf has failed, or nil.
	RenewalErr error
	Expiring   []cert.Expiring
	// NoSigner means that the cluster has had a signer, and that none is alive.
	NoSigner bool
	// Issuers are the CAs above Leaf, the root last.
	Issuers []*x509.Certificate
	// CAKeyErr is why the file with the key of the CA is not used, or nil.
	CAKeyErr error
	// Unsaved is the result of cert.Live.Unsaved.
	Unsaved    []cert.Expiring
	UnsavedErr error
	// Revocations says why they may not be in effect everywhere.
	Revocations Revocations
	// Unreachable means that others can neither dial the node nor use a relay.
	Unreachable bool
	// Congested means that the node holds dials back.
	Congested bool
	// Ports are those of the node, and PortsErr is why they are not announced, or nil.
	Ports    []PortCount
	PortsErr error
	// Parts are the services, directories and forwards of the daemon.
	Parts []parts.State
	// Topics are those on which the node publishes or to which it subscribes.
	Topics []topic.Stats
	// EndingInvitations are the reusable invitations that expire soon, have expired or are lost.
	EndingInvitations []pki.Terms
	// Usage has the limited resources of the node.
	Usage []Usage
	// Unapplied are the settings of the configuration that have no effect.
	Unapplied []string
	// Notices are the other problems of the configuration.
	Notices []Notice
	// Drifts are the access rules that do not fit the ports.
	Drifts []access.Drift
	// CA and Cert are the paths of certificate files, for commands.
	CA, Cert string
}

// A Tracker finds the problems of one node. The zero Tracker is ready to use. It is not safe for concurrent
// use.
type Tracker struct {
	began, before map[identity]time.Time // when each condition has begun; before is that of the last View
	cut           map[node.ID]bool       // the members that are silent because this node is isolated
	ended         map[node.ID]bool       // dead members whose sessions had been closed
	deaths        map[node.Ref]string    // the subject of the problem of each dead member
	lastDeath     int                    // the latest of these subjects
	shortages     map[string]shortage    // by Usage.Name
	offered, lost map[string]provision   // by service
	devices       map[string]bool        // the services whose last providers are light members that are offline
	twins         map[node.ID]*twins
	newer         *gossip.Event // that a newer generation has replaced this one, or nil
}

// Update returns the problems, the most severe first. Once a newer generation has replaced this one, there is no
// other. A revoked node reports only that, and its new key.
func (t *Tracker) Update(v *View) []*Problem {
	t.before, t.began = t.began, make(map[identity]time.Time)
	found := t.detect(v)
	numberRepeats(found)
	var all []*Problem
	for _, p := range found {
		d := p.Kind.declaration()
		p.Severity = max(p.Severity, d.severity)
		p.NotReady = p.NotReady || d.notReady
		if p.Since.IsZero() {
			p.Since = t.since(p.identity(), v.Now)
		}
		if d.grace == 0 || v.Now.Sub(p.Since) >= d.grace {
			all = append(all, p)
		}
	}
	sortProblems(all)
	return all
}

// detect calls all detectors.
func (t *Tracker) detect(v *View) []*Problem {
	if t.newer != nil {
		return []*Problem{superseded(t.newer)}
	}
	all := slices.Concat(
		t.members(v), t.duplicates(v), t.revocations(v), t.scarcities(v), t.services(v),
		ownProblems(v), authorities(v), credentials(v), configuration(v), noSigner(v), noHost(v), unreachedDevices(v),
		missingParts(v), ports(v), losses(v.Topics, v.Now), endingInvitations(v.EndingInvitations, v.Now),
	)
	if p := revoked(v, slices.ContainsFunc(all, isIsolation)); p != nil {
		all = append(all, p)
	}
	return withNewKey(v, withoutHidden(all))
}

// since returns when a condition has begun, which is now unless it held in the last View.
func (t *Tracker) since(condition identity, now time.Time) time.Time {
	if at, ok := t.before[condition]; ok {
		now = at
	}
	t.began[condition] = now
	return now
}
