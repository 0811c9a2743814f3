package daemon

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/control/internal/exit"
	"kith/control/internal/ownfiles"
	"kith/internal/httpproxy"
	"kith/internal/joinrules"
	"kith/internal/safetext"
	"kith/internal/wss"
)

// JoinTimeout is how long a join is tried if a person or a program waits for it.
const JoinTimeout = time.Minute

// JoinError adds the exit code and the hint to an error of a join. conf is nil if it is not known.
func JoinError(err error, conf *cluster.Config) error {
	e, refused := errors.AsType[*cluster.InvitationError](err)
	_, isLoad := errors.AsType[*cert.LoadError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cluster.ErrIdentityInUse):
		return exit.With(err, exit.Failed, "stop that node, or use another directory; with the token of a fleet, kith up can share one")
	case !refused && isLoad && conf != nil:
		return cmp.Or(checkFiles(conf), err) // describes the problems as if there had been no attempt
	case !refused:
		return exit.With(err, exit.Config, "")
	case isLoad:
		return exit.With(err, exit.Config, cmp.Or(returnHint(e, conf), certHint(err, conf)))
	}
	return exit.With(err, exit.CodeOf(err), cmp.Or(HTTPProxyHint(e, conf), joinHint(e)))
}

// HTTPProxyHint is for a machine that reaches no member and has an HTTP proxy, in use or not, or that has met a web server.
func HTTPProxyHint(e *cluster.InvitationError, conf *cluster.Config) string {
	if web, ok := errors.AsType[*wss.Error](e); ok {
		return web.Advice
	}
	switch variable := httpproxy.Variable(); {
	case conf == nil || (e.Reason != cluster.RefusedUnreachable && e.Reason != cluster.RefusedOtherCluster):
		return ""
	case httpproxy.LacksVariable(conf.HTTPProxy):
		return httpproxy.NoVariable + " or --http-proxy; without a proxy, " + joinHint(e)
	case conf.HTTPProxy != "":
		return "the HTTP proxy must accept the password and allow CONNECT to that address, often only on port 443; if it inspects TLS, the address must be a wss:// URL"
	case variable != "":
		return variable + ` is set, but is used only with kith join --http-proxy env, or "http_proxy": "env" in the configuration; without a proxy, ` + joinHint(e)
	}
	return ""
}

// returnHint is for an invited node whose expired certificate was not renewed. The CA's directory has no file for it,
// so it needs a new invitation.
func returnHint(e *cluster.InvitationError, conf *cluster.Config) string {
	switch {
	case conf == nil || !wasInvited(conf):
		return ""
	case e.Temporary || e.Reason == cluster.RefusedClock:
		return joinHint(e)
	}
	return "run kith join with a valid token of its fleet, or else the line that kith invite NAME --replace prints on a signer"
}

func joinHint(e *cluster.InvitationError) string {
	name, signer := safetext.Quote(cmp.Or(e.Name, "NAME")), cmp.Or(e.Signer, "the signer")
	invite := "on " + signer + ", kith invite " + name
	switch e.Reason {
	case cluster.RefusedMalformed:
		return "copy the whole line that kith invite has printed"
	case cluster.RefusedAmbiguous:
		return "remove the token that you do not mean, or put # before it"
	case cluster.RefusedOtherIdentity:
		return "to keep that identity, run kith up with its own token or with none; to use this token, join in another directory, or stop the node and move the directory of its key away"
	case cluster.RefusedExpired, cluster.RefusedCancelled, cluster.RefusedUnknown:
		hint := invite + " creates a new invitation; repeat the flags of the old one, such as --only or --ephemeral"
		if e.Reason == cluster.RefusedExpired && strings.HasSuffix(e.Name, "*") {
			hint += "; to keep this token instead, run kith invitations extend ID --expires 90d there"
		}
		return hint
	case cluster.RefusedRevoked:
		return "a revoked machine does not return by itself; if you trust it, run kith join on it with an unused or reusable token"
	case cluster.RefusedUsed:
		return "if that was not you, run kith certs revoke " + name + " in the directory of the CA on " + signer
	case cluster.RefusedNameTaken:
		if strings.HasSuffix(e.Name, "*") {
			return invite + " --replace creates a token that replaces the earlier one and may take over its names; give that to this machine"
		}
		return invite + " --replace creates an invitation that revokes the earlier member; if you have one, stop that member and repeat this command"
	case cluster.RefusedBadName:
		return "a name can be requested only with an invitation from kith invite 'PREFIX-*' --choose-names"
	case cluster.RefusedOtherCluster, cluster.RefusedUnreachable:
		return "a firewall must admit TCP to that address; " + invite + " --at HOST:PORT names another member"
	case cluster.RefusedNotAccepted:
		return "check the key accept_joins of that member; " + invite + " --at HOST:PORT names another one"
	case cluster.RefusedTooOld:
		return "upgrade that member, or check that no web server answers at its address, which needs wss://HOST/PATH; " + invite + " --at HOST:PORT names another one"
	case cluster.RefusedNoSigner:
		return "start " + signer + ", and repeat this command"
	case cluster.RefusedClock:
		return "set the clock of this machine, and repeat this command"
	case cluster.RefusedOtherCA:
		return "join in another directory, or move the files of the other cluster away"
	}
	return ""
}

// wasInvited reports whether the certificate of a configuration came from an invitation.
func wasInvited(conf *cluster.Config) bool {
	data, _ := os.ReadFile(ownfiles.Certs(conf.Node()).Cert) // the error that needs the hint says why it cannot be read
	chain, err := cert.DecodeCerts(data)
	if err != nil {
		return false
	}
	_, invited := joinrules.InvitationOf(chain[0])
	return invited
}

// IdentityError adds the exit code and the hint to a cluster.ErrIdentityLost. It returns nil for other errors.
func IdentityError(err error) error {
	switch {
	case !errors.Is(err, cluster.ErrIdentityLost):
		return nil
	case isRefused(err):
		return JoinError(err, nil)
	}
	return exit.With(err, exit.Failed, "start the node again, or let a service manager do that; it then uses its invitation")
}

func isRefused(err error) bool {
	_, refused := errors.AsType[*cluster.InvitationError](err)
	return refused
}
