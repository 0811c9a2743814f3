package config

import (
	"time"

	"kith/internal/endpoint"
)

// A Forward is a local address whose connections lead to a port of a member. Only the command kith opens them.
type Forward struct {
	// Listen is PORT on the loopback addresses, :PORT, HOST:PORT or unix:PATH.
	Listen string
	// To is MEMBER:PORT, or @NAME for any member that offers a port with this name.
	To string
	// ResumeTimeout is how long its connections wait for a new session. It is nil if the entry does not say.
	ResumeTimeout *time.Duration
}

const forwardRule = `must be a list of {"listen": "host:port" or "unix:PATH", "to": "member:port" or "@service"}, optionally with "resume_timeout"`

func (r *reader) forward(entries []field) (all []Forward) {
	for _, e := range entries {
		if e.raw[0] != '{' {
			r.reject(e, forwardRule)
			continue
		}
		var one Forward
		r.require(e, r.object(e, one.store), "listen", "to")
		all = append(all, one)
	}
	return all
}

// store stores one value, or returns the rule that it violates.
func (f *Forward) store(key string, v value) (rule string) {
	text, isText := v.text()
	var err error
	switch key {
	case "listen":
		if f.Listen = text; !isText {
			return `must be a text, such as "127.0.0.1:5432"`
		}
		_, err = endpoint.ParseLocal(text)
	case "to":
		if f.To = text; !isText {
			return `must be a text, such as "db1:5432" or "@db"`
		}
		_, _, err = endpoint.ParseRemote(text)
	case "resume_timeout":
		if timeout, ok := v.resumeTimeout(); ok {
			f.ResumeTimeout = &timeout
		} else if !v.null() {
			return resumeRule
		}
	default:
		return "is not a key of a forward; the keys are listen, to and resume_timeout"
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
