package cluster_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/seeded"
	"kith/internal/tier"
)

// A sharedDirectory is the model of one directory, in which two fleets and a laptop run their processes.
type sharedDirectory struct {
	*joinWorld
	dir        *joinHost
	tokens     map[string]*cluster.Token // the latest, by the invited name
	cancelled  map[*cluster.Token]bool
	identities []*storedIdentity
}

type storedIdentity struct {
	name    string
	invited string         // the name in its invitation, such as "web-*"
	token   *cluster.Token // that has admitted it
	process *joinHost      // nil unless it is running
	program string         // the invited name in the token of that process
}

func TestSlots_Property(t *testing.T) {
	tier.Slow(t)
	checkSlots(t, 0, 1) // each seed takes 0.7 s
}

func TestSlots_PropertyWithMoreSeeds(t *testing.T) {
	tier.Integration(t)
	checkSlots(t, 2, 3, 4, 5)
}

func checkSlots(t *testing.T, seeds ...uint64) {
	seeded.Vary(t)
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withSigner(t, func(t *testing.T, w *joinWorld) {
				d := &sharedDirectory{joinWorld: w, dir: w.host(), tokens: map[string]*cluster.Token{}, cancelled: map[*cluster.Token]bool{}}
				programs := []string{"laptop", "web-*", "billing-*"}
				for _, program := range programs {
					d.tokens[program] = w.pub.invite(named(program))
				}
				d.start(programs[seed%2])
				random := seeded.Rand(t, seed)
				for range 30 {
					d.step(random, programs[random.IntN(len(programs))])
				}
			})
		})
	}
}

func (d *sharedDirectory) step(random *rand.Rand, program string) {
	running := slices.DeleteFunc(slices.Clone(d.identities), func(s *storedIdentity) bool { return s.program != program })
	isFleet := program != "laptop"
	switch n := random.IntN(10); {
	case n == 0 && isFleet:
		d.t.Log("rotate", program)
		d.tokens[program] = d.pub.invite(cluster.InvitationOptions{Name: program, Replace: true})
	case n == 1 && isFleet && !d.cancelled[d.tokens[program]]:
		d.t.Log("cancel", program)
		d.cancel(d.tokens[program], false)
		d.cancelled[d.tokens[program]] = true
	case len(running) == 0, n < 4 && isFleet:
		d.start(program)
	default:
		d.end(running[random.IntN(len(running))], []string{"stop", "kill", "restart"}[n%3])
	}
}

func (d *sharedDirectory) end(s *storedIdentity, how string) {
	d.t.Log(how, s.name)
	p, program := s.process, s.program
	s.process, s.program = nil, ""
	switch how {
	case "kill":
		p.m.Kill()
	case "restart":
		p.leavesFor(3 * time.Second)
		d.start(program)
	}
	p.stop()
}

// start starts a process, and checks which identity it gets.
func (d *sharedDirectory) start(program string) {
	t, token, p := d.t, d.tokens[program], d.dir.process()
	hasOwn := slices.ContainsFunc(d.identities, func(s *storedIdentity) bool { return s.token == token && s.process == nil })
	isMixed := slices.ContainsFunc(d.identities, func(s *storedIdentity) bool { return s.invited != d.identities[0].invited })
	isFleet := program != "laptop"

	var asked atomic.Bool
	a, err := p.prepare(cluster.Joiner{Invitation: token.Text, Network: hookedNetwork{p.m, func() { asked.Store(true) }}})
	if err != nil {
		e, refused := errors.AsType[*cluster.InvitationError](err)
		isCancelled := refused && e.Reason == cluster.RefusedCancelled && d.cancelled[token]
		isTaken := !isFleet && errors.Is(err, cluster.ErrIdentityInUse) && d.identities[0].process != nil
		isForeign := refused && e.Reason == cluster.RefusedOtherIdentity && d.identities[0].invited != program && (!isMixed || !isFleet)
		if hasOwn || (!isCancelled && !isTaken && !isForeign) {
			t.Fatalf("%s does not start: %v", program, err)
		}
		return
	}
	t.Log("start", program, "as", a.Name)
	p.start()
	if a.Issued {
		d.identities = append(d.identities, &storedIdentity{name: a.Name, invited: program, token: token})
	}
	s := d.identities[slices.IndexFunc(d.identities, func(s *storedIdentity) bool { return s.name == a.Name })]
	isOwn := s.token == token
	for rule, holds := range map[string]bool{
		"a process has a name of its token":             s.invited == program,
		"among several prefixes, a fleet takes its own": isOwn || !isMixed || !isFleet,
		"a restart keeps an identity without a signer":  !hasOwn || (isOwn && !a.Issued && !asked.Load()),
		"only the laptop replaces a running process":    s.process == nil || (isOwn && !isFleet),
	} {
		if !holds {
			t.Fatalf("%s runs as %s, but %s", program, a.Name, rule)
		}
	}
	if s.process != nil {
		s.process.stop()
	}
	s.process, s.program = p, program
}
