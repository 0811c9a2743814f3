package problem

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"kith/internal/parts"
	"kith/internal/safetext"
)

// A PortCount has the calls of a port in the last minutes: those that handlers have begun, how many of them
// failed, and the requests that were rejected because too many were waiting.
type PortCount struct {
	Number              uint16
	Name                string
	Calls, Errors, Busy uint64
	Failing             uint64 // calls that have failed since the last successful one, however long ago
	LastError           string
	Timeouts            uint64 // the result of Timeouts.Update
	InTime              bool   // the result of Timeouts.InTime
	HasSucceeded        bool   // a call has succeeded since the port was added
}

// Timeouts follows the counters of a port, to find periods in which many calls time out. A share of the calls of
// several minutes would show too late that a busy port hangs.
type Timeouts struct {
	calls, timeouts uint64    // at the last Update
	lasting         uint64    // timeouts in the current period
	last            time.Time // when lasting has last risen
	inTime          bool      // calls have been made since then
}

const (
	// A period begins when more than one of timeoutShare calls times out between two updates, and ends when
	// that has not happened for timeoutsOver.
	timeoutShare = 10
	timeoutsOver = time.Minute
)

// Update takes the port's totals, and returns the number of timeouts in the current period.
func (t *Timeouts) Update(now time.Time, calls, timeouts uint64) uint64 {
	if calls < t.calls || timeouts < t.timeouts { // another port has the number now
		*t = Timeouts{}
	}
	if added := timeouts - t.timeouts; added*timeoutShare > calls-t.calls {
		t.lasting += added
		t.last, t.inTime = now, false
	} else if calls > t.calls {
		t.inTime = true
	}
	if now.Sub(t.last) > timeoutsOver {
		t.lasting = 0
	}
	t.calls, t.timeouts = calls, timeouts
	return t.lasting
}

// InTime reports whether calls have been made since the last period, with few timeouts.
func (t *Timeouts) InTime() bool { return t.inTime }

const (
	// fewCalls is the number of calls below which the share of failures says little.
	fewCalls = 20
	// manyFailing failures in a row are a problem whatever their share is, because callers avoid such a member:
	// they make the fifth call after 4 seconds, but the twentieth only after a minute.
	manyFailing = 5
	maxError    = 200
)

func (c *PortCount) lastError() string {
	if c.LastError == "" {
		return ""
	}
	return ", the latest with: " + safetext.Line(c.LastError, maxError)
}

func portName(number uint16, name string) string {
	if name == "" {
		return fmt.Sprintf("port %d", number)
	}
	return fmt.Sprintf("port %d (%s)", number, safetext.Line(name, maxName))
}

// PortSubject returns the subject of the problem of a port.
func PortSubject(number uint16) string { return fmt.Sprint(number) }

func aboutPort(number uint16) *Problem {
	return &Problem{Kind: Port, Subject: PortSubject(number), Port: number, Do: []Action{{Command: "kith ports self"}}}
}

// ports reports the most severe symptom of each port, unless missingParts reports that it is down.
func ports(v *View) (all []*Problem) {
	for _, c := range v.Ports {
		if slices.ContainsFunc(v.Parts, func(s parts.State) bool { return s.Port == c.Number && s.Err != nil }) {
			continue
		}
		isExposed := slices.ContainsFunc(v.Parts, func(s parts.State) bool { return s.Port == c.Number && s.Kind == parts.Service })
		if found := c.symptoms(isExposed); len(found) > 0 {
			all = append(all, slices.MaxFunc(found, func(a, b *Problem) int { return cmp.Compare(a.Severity, b.Severity) }))
		}
	}
	return all
}

// explainBusy names the settings that apply to the port.
func (c *PortCount) explainBusy(isExposed bool) string {
	if isExposed {
		return fmt.Sprintf("It has rejected %d connections in the last minutes, because too many were open. "+
			"To take more, raise kith expose --max-connections or the key max_connections. "+
			"If the log names the limit of open files, raise that.", c.Busy)
	}
	return fmt.Sprintf("It has rejected %d calls in the last minutes, because too many were waiting or open. "+
		"Callers can use other members, or the handler must become faster. "+
		"To take more calls, raise kith serve --workers, kith run --queue, or the fields of its port.Limit.", c.Busy)
}

// symptoms returns everything that is wrong with the calls. Among equally severe symptoms, the first is reported.
func (c *PortCount) symptoms(isExposed bool) (all []*Problem) {
	add := func(severity Severity, isCured func(*PortCount) bool, title, why string, do ...Action) {
		p := aboutPort(c.Number)
		p.works = callsWork(c.Number, isCured)
		p.Severity = severity
		p.Title = portName(c.Number, c.Name) + " " + title
		p.Why = why
		p.Do = append(p.Do, do...)
		all = append(all, p)
	}
	if c.Busy > 0 {
		add(Warning, (*PortCount).mostSucceed, "is overloaded", c.explainBusy(isExposed))
	}
	if c.Calls >= fewCalls && !c.mostSucceed() {
		severity := Warning
		if 2*c.Errors > c.Calls {
			severity = Failure
		}
		calls := max(c.Calls, c.Errors) // a long call may have begun before these minutes
		add(severity, (*PortCount).mostSucceed, fmt.Sprintf("fails %d %% of the calls", 100*c.Errors/calls),
			fmt.Sprintf("%d of %d calls in the last minutes have failed%s.", c.Errors, calls, c.lastError()), readLog("here"))
	}
	if c.Failing >= manyFailing {
		add(Failure, (*PortCount).lastSucceeded, "fails all calls",
			fmt.Sprintf("The last %d calls have failed%s. The next successful call ends this problem.", c.Failing, c.lastError()), readLog("here"))
	}
	if c.Timeouts >= manyFailing {
		add(Warning, (*PortCount).answersInTime, "does not answer in time", fmt.Sprintf("%d recent calls have reached their deadline. "+
			"The handler hangs or is too slow, or the callers allow too little time.", c.Timeouts))
	}
	return all
}

// mostSucceed reports whether at most 5 % of the calls have failed.
func (c *PortCount) mostSucceed() bool   { return c.Calls > 0 && 20*c.Errors <= c.Calls }
func (c *PortCount) lastSucceeded() bool { return c.Failing == 0 && c.HasSucceeded }
func (c *PortCount) answersInTime() bool { return c.InTime }
