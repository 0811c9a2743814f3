package backend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/wholeid"
	"kith/node"
)

func (o *openNetwork) expose(e admin.Exposed, info Info) (*Exposure, error) {
	if o.node.Mesh == nil {
		return nil, exit.Errorf(exit.NotFound, "set open.relays to the line that kith relay prints",
			"port %d: an open network without relays has no TLS, which an exposed port needs", e.Port)
	}
	ids, err := admittedIDs(e.Allow)
	if err != nil {
		return nil, exit.Errorf(exit.Usage, "give --to the open id that kith status shows on the other machine", "port %d: %w", e.Port, err)
	}
	noAccessLog := func(cluster.AccessEvent) {}
	x := &Exposure{
		Protection: admin.Protection{Open: true, Allow: e.Allow},
		host:       host{parts: &o.exposed, log: o.node.Server.Logger, record: noAccessLog},
		exposed:    e, info: info, sockets: []string{info.Admin},
	}
	if err := x.start(func() (net.Listener, error) { return o.node.ListenFor(e.Port, e.Name, ids) }); err != nil {
		return nil, err
	}
	return x, nil
}

func admittedIDs(texts []string) (ids []node.ID, _ error) {
	if len(texts) == 0 {
		return nil, errors.New("in an open network, an exposed port needs the ids of the nodes that may connect")
	}
	for _, text := range texts {
		id, ok := wholeid.Parse(strings.TrimSpace(text))
		if !ok {
			return nil, fmt.Errorf("%q is not %s; in an open network, any node could match a name, a pattern or a short id", text, wholeid.Forms)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// allowHint says how a port can admit this node.
func (o *openNetwork) allowHint() string {
	hint := "--to of kith expose on the other machine must list " + o.node.Self().IDText()
	switch {
	case o.node.Mesh == nil:
		return hint + ", and this node needs open.relays, because exposed ports reject RLPx"
	case o.node.Mesh.RLPx:
		return hint + "; exposed ports reject a session for which kith peers shows rlpx"
	}
	return hint
}

// exposedChecks tries the exposed services and directories, for kith doctor.
func (o *openNetwork) exposedChecks(ctx context.Context) (checks []admin.Check) {
	o.exposed.Probe(ctx)
	for _, s := range o.exposed.States() {
		check := admin.Check{Schema: admin.Schema, Name: "open port", Found: fmt.Sprintf("%d leads to %s", s.Port, s.Address)}
		switch {
		case s.Err != nil:
			check.Found += ": " + s.Err.Error()
			check.Do = "repair the service or directory, or correct the arguments of kith expose"
		case s.Conns.Failing > 0: // the probe sends no request, so it misses a service that fails after reading one
			check.Found += ", which has reset the last connection without answering: " + s.Conns.LastError
			check.Do = "repair the service; the next successful connection clears this check"
		default:
			check.OK = true
		}
		checks = append(checks, check)
	}
	return checks
}
