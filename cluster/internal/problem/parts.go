package problem

import (
	"errors"

	"kith/internal/endpoint"
	"kith/internal/parts"
	"kith/internal/safetext"
)

// missingParts reports the services, directories, programs and forwards that are down, or seem to be.
func missingParts(v *View) (all []*Problem) {
	for i := range v.Parts {
		var p *Problem
		switch s := &v.Parts[i]; {
		case s.Err != nil:
			p = missingPart(s)
		case s.Unseen:
			p = noListener(s)
		default:
			continue
		}
		p.works = partWorks(v.Parts[i].Part)
		all = append(all, p)
	}
	return all
}

// noListener is only a warning, because a rule of the firewall can lead connections to a listener elsewhere.
func noListener(s *parts.State) *Problem {
	proof := "Only a connection can prove that it is down, and kith doctor makes one."
	if _, isUDP := endpoint.UDP(s.Address); isUDP {
		proof = "Only a refused datagram of a caller can prove that it is down."
	}
	p := warning(NoListener, PortSubject(s.Port), "no listener seen for "+portName(s.Port, s.Name),
		"The system shows no listener at "+safetext.Line(s.Address, maxText)+". Start the service, or correct the address. "+proof,
		Action{Command: listSockets(s, "ss -lntx")}, Action{Command: "kith doctor"})
	p.Port = s.Port
	return p
}

func listSockets(s *parts.State, usual string) string {
	if _, isUDP := endpoint.UDP(s.Address); isUDP {
		return "ss -lunp"
	}
	return usual
}

func missingPart(s *parts.State) *Problem {
	address, to := safetext.Line(s.Address, maxText), safetext.Line(s.To, maxText)
	cause := sentence(s.Err.Error())
	if errors.Is(s.Err, parts.ErrHung) {
		return downPort(s, cause+" Repair the disk or the file server of "+address+".")
	}
	switch s.Kind {
	case parts.Listener:
		return &Problem{
			Kind: Forward, Subject: address, Title: "the forward to " + to + " cannot listen on " + address,
			Why: cause + " The node listens as soon as the address is available.",
			Do:  []Action{{Command: "ip -brief address"}, {Command: listSockets(s, "ss -ltnp")}},
		}
	case parts.Target:
		p := &Problem{
			Kind: NoProvider, Subject: address + " " + to, Title: "the forward on " + address + " has no provider of " + to,
			Why: cause + " Start a provider, or correct the key forward.",
			Do:  []Action{{Command: "kith ports"}, {Command: "kith members --past"}},
		}
		if errors.Is(s.Err, parts.ErrRejected) {
			p.Title = "the forward on " + address + " may not use " + to
			p.Why = cause + " Admit it at the provider, where kith ports self shows the rules, or remove the forward."
			p.Do = []Action{{Command: "kith ports"}}
		}
		return p
	case parts.Program:
		return downPort(s, cause+" Install "+address+", or make it executable.")
	case parts.Directory:
		if errors.Is(s.Err, parts.ErrUnwritable) {
			p := downPort(s, cause+" Free space in "+address+", or repair its disk.")
			p.Title = portName(s.Port, s.Name) + " cannot store files"
			return p
		}
		if errors.Is(s.Err, parts.ErrUnshareable) {
			return downPort(s, cause)
		}
		return downPort(s, cause+" Mount or create "+address+".")
	default:
		return downPort(s, cause+" Start the service at "+address+".")
	}
}

func downPort(s *parts.State, why string) *Problem {
	p := aboutPort(s.Port)
	p.Severity = Failure
	p.Title = portName(s.Port, s.Name) + " is down"
	p.Why = why + " The node tries it again every few seconds."
	if s.Passive {
		p.Why = why + " The node sees no working listener there, and does not connect by itself: it waits for the next caller, or for kith doctor."
	}
	return p
}
