package config

import (
	"errors"
	"fmt"
	"time"

	"kith/internal/endpoint"
)

// A Forward is a local address whose connections lead to a port of a member. Only the command kith opens them.
type Forward struct {
	// Listen is PORT on the loopback addresses, :PORT, HOST:PORT or unix:PATH. With udp: in front, it is a UDP port.
	Listen string
	// To is MEMBER:PORT, or @NAME for any member that offers a port with this name.
	To string
	// ResumeTimeout is how long its connections wait for a new session. It is nil if the entry does not say.
	ResumeTimeout *time.Duration
	// MaxConnections limits the open connections. 0 means 1024.
	MaxConnections int
	// ProxyProtocol begins each connection with a header of the PROXY protocol, which has the client's address.
	ProxyProtocol bool
}

var limitRule = fmt.Sprintf("must be a whole number from 1 to %d", endpoint.MaxLimit)

const forwardRule = `must be a list of {"listen": "host:port", "udp:host:port" or "unix:PATH", "to": "member:port" or "@service"}, optionally with "resume_timeout", "max_connections" and "proxy_protocol"`

func (r *reader) forward(entries []field) (all []Forward) {
	for _, e := range entries {
		if e.raw[0] != '{' {
			r.reject(e, forwardRule)
			continue
		}
		ahead, _ := decode[struct{ Listen string }](e.raw) // for the advice about "to", which may come first; store checks it
		one := Forward{Listen: ahead.Listen}
		r.require(e, r.object(e, one.store), "listen", "to")
		if _, isUnix := endpoint.Unix(one.Listen); isUnix && one.ProxyProtocol {
			r.reject(e, "must listen on a TCP port if it has proxy_protocol, because the clients of a Unix socket have no address")
		}
		if _, isUDP := endpoint.UDP(one.Listen); isUDP && (one.ProxyProtocol || one.MaxConnections != 0) {
			r.reject(e, "must not have proxy_protocol or max_connections, because UDP has no connections")
		}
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
		if e, ok := errors.AsType[*endpoint.HostError](err); ok {
			return e.Error() + "; " + e.Remedy(f.Listen)
		}
	case "max_connections":
		var ok bool
		if f.MaxConnections, ok = v.whole(1, endpoint.MaxLimit); !ok {
			return limitRule
		}
	case "proxy_protocol":
		var ok bool
		if f.ProxyProtocol, ok = decode[bool](v); !ok {
			return "must be true or false, without quotes"
		}
	case "resume_timeout":
		if timeout, ok := v.resumeTimeout(); ok {
			f.ResumeTimeout = &timeout
		} else if !v.null() {
			return resumeRule
		}
	default:
		return "is not a key of a forward; the keys are listen, to, resume_timeout, max_connections and proxy_protocol"
	}
	if err != nil {
		return err.Error()
	}
	return ""
}
