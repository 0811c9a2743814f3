package metrics

import (
	"math/big"

	"kith/cluster"
	"kith/gossip"
)

var (
	members = describe("members", "Members that this node knows, including itself but no other light member, by state.", "state")
	full    = describe("full_members", "Members that are alive and are neither guests nor light.")
	missing = describe("members_missing", "Members that have died in the last 24 hours and have not returned. Ephemeral ones count for 20 s, or while their service has no provider. Guests do not count.")
	joined  = describe("joined", "Whether the node has joined the cluster.")
	cutOff  = describe("cut_off", "Whether the node hears few or none of the members that it observes.")
	loss    = describe("heartbeat_loss_ratio", "Estimated share of lost heartbeats, of the observed member with the highest. Guests do not count.")
	events  = describe("member_events_total", "Events of members, by kind.", "kind")

	light      = describe("light_members", "Light members of all hosts that this full member knows, by state: online or offline.", "state")
	hosted     = describe("light_members_hosted", "Light members whose host is this node.")
	turnedAway = describe("light_members_refused_total", "Times that this node has had no room for a light member.")

	problems = describe("problems", "Current problems of this node, as in kith status, without those that other members report.", "kind", "severity")

	refutations = describe("refutations_total", "Verdicts that this node is dead, and that it has refuted.")
	suspicions  = describe("suspicions_total", "Times that this node has begun to suspect a member that is not a guest.")
	pauses      = describe("pauses_total", "Times that the process stopped for more than two heartbeats.")
	lag         = describe("lag_seconds", "How long the node has recently had to wait for a processor, up to 1. From 0.05 on it counts as starved.")
	gossipBytes = describe("gossip_bytes_total", "Bytes of gossip messages, by direction.", "direction")
	rejected    = describe("gossip_rejected_total", "Messages, records and nodes that were rejected, by reason.", "reason")

	expiry     = describe("certificate_expiry_timestamp_seconds", "When the certificate of this node expires, and when the first one of all living members does, except guests.", "whose")
	remaining  = describe("certificate_remaining_ratio", "Smallest share of its lifetime, counted as at most 90 days, that the certificate of a living member has left. With a process key, only the last fifth counts as the lifetime. Guests do not count.")
	revocation = describe("revocation_problems", "Problems of kind revocation: lists that are not in effect, and groups of members that cannot enforce them.")
	enrolment  = describe("enrolment_problems", "Problems of kinds no-signer and invitation, which keep machines from joining now or soon.")
	listNumber = describe("crl_number", "Number of the newest revocation list that the node uses, or 0.")
)

func (s sink) members(now *cluster.Status) {
	count, worst := make(map[gossip.State]int), 0.0
	fullMembers := 0
	for i := range now.Members {
		m := &now.Members[i]
		if m.Self || !m.Light {
			count[m.State]++
		}
		if m.Guest || m.Light {
			continue
		}
		if m.State == gossip.Alive {
			fullMembers++
		}
		if m.Observed && m.Heartbeat > 0 && m.Mean > m.Heartbeat {
			worst = max(worst, 1-m.Heartbeat.Seconds()/m.Mean.Seconds())
		}
	}
	for _, state := range []gossip.State{gossip.Alive, gossip.Suspect, gossip.Dead, gossip.Left} {
		s.gauge(members, float64(count[state]), state.String())
	}
	s.gauge(full, float64(fullMembers))
	s.counter(suspicions, now.Suspicions)
	s.gauge(joined, flag(now.Joined))
	s.gauge(loss, worst)
	for kind, n := range now.EventCounts {
		s.counter(events, n, kind.String())
	}
}

func (s sink) fleet(f *gossip.Fleet) {
	online := 0
	for _, n := range f.Hosts {
		online += n
	}
	s.gauge(light, float64(online), "online")
	s.gauge(light, float64(f.Offline), "offline")
	s.gauge(hosted, float64(f.Attached))
	s.counter(turnedAway, f.Refused)
}

// problems exports what the node has concluded from all that it knows: while it is cut off, the members that
// it does not hear are not missing.
func (s sink) problems(now *cluster.Status) {
	gone, gaps, joins, cut := 0, 0, 0, false
	for _, p := range now.Problems {
		switch p.Kind {
		case cluster.ProblemDead, cluster.ProblemAlone:
			gone += len(p.Members)
		case cluster.ProblemCutOff:
			cut = true
		case cluster.ProblemRevocation:
			gaps++
		case cluster.ProblemNoSigner, cluster.ProblemInvitation:
			joins++
		}
	}
	s.gauge(missing, float64(gone))
	s.gauge(revocation, float64(gaps))
	s.gauge(enrolment, float64(joins))
	s.gauge(cutOff, flag(cut))
	s.problemCounts(now.Problems)
}

// problemCounts includes the zeros, so that no series appears or disappears.
func (s sink) problemCounts(all []cluster.NodeProblem) {
	counts := map[cluster.Severity]map[cluster.ProblemKind]int{cluster.Warning: {}, cluster.Failure: {}}
	for _, p := range all {
		counts[p.Severity][p.Kind]++
	}
	for severity, byKind := range counts {
		for _, kind := range cluster.ProblemKinds() {
			if kind != cluster.ProblemNoListener { // it is no proof, and alert rules cover all kinds that they do not know
				s.gauge(problems, float64(byKind[kind]), string(kind), severity.String())
			}
		}
	}
}

func (s sink) gossip(now *cluster.Status) {
	st := now.Stats.Gossip
	s.counter(refutations, st.Refutations)
	s.counter(pauses, st.Pauses)
	s.gauge(lag, st.Lag.Seconds())
	s.counter(gossipBytes, st.BytesReceived, "in")
	s.counter(gossipBytes, st.BytesSent, "out")
	for reason, n := range map[string]uint64{
		"signature": st.Unproved, "certificate": st.Uncertified, "votes": st.Unconvinced,
		"version": st.Foreign, "unrequested": st.Unasked, "full": st.Full,
	} {
		s.counter(rejected, n, reason)
	}
}

func (s sink) certificates(now *cluster.Status) {
	if own := now.Certificate; own != nil {
		s.gauge(expiry, float64(own.NotAfter.Unix()), "self")
	}
	if first := now.FirstExpiry; !first.IsZero() {
		s.gauge(expiry, float64(first.Unix()), "first")
		s.gauge(remaining, now.CertificateLeft)
	}
	number, _ := new(big.Float).SetInt(now.ListNumber).Float64()
	s.gauge(listNumber, number)
}
