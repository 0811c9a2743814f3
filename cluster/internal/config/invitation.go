package config

import (
	"slices"
	"strings"
	"time"
)

// invitedDefaults are the defaults that differ for a node with an invitation, which needs no other key. Its port is
// that of kith init, because 8080 is often taken by the service that the node is to expose.
var invitedDefaults = [][2]string{
	{"ca_cert_file", `"pki/ca.pem"`},
	{"cert_file", `"pki/node.crt"`},
	{"key_file", `"pki/node.key"`},
	{"local_host", `"0.0.0.0:24080"`},
}

// InvitedOrigin is the origin of the values in invitedDefaults.
const InvitedOrigin = "default with an invitation"

// applyInvitedDefaults sets the keys of invitedDefaults that are missing, null or empty, as the paths are in
// p2pConfigDefault.
func (c *Config) applyInvitedDefaults() {
	if !c.has("invitation") && !c.has("invitation_file") {
		return
	}
	for _, d := range invitedDefaults {
		c.setDefault(field{origin: InvitedOrigin, key: d[0], raw: []byte(d[1])})
	}
}

// setDefault adds a field unless its key has a value, and reports whether it did.
func (c *Config) setDefault(f field) bool {
	if c.has(f.key) {
		return false
	}
	c.fields = slices.DeleteFunc(c.fields, func(old field) bool { return old.key == f.key })
	c.fields = append(c.fields, f)
	return true
}

// has reports whether a key is set to something other than null or an empty text.
func (c *Config) has(key string) bool {
	f, ok := c.find(key)
	return ok && string(f.raw) != `""`
}

// checkInvitation checks the rules between the keys of an invitation.
func (r *reader) checkInvitation() {
	c := r.config
	if f, _ := c.find("invitation_file"); c.has("invitation") && c.has("invitation_file") {
		r.reject(f, "must not be set together with invitation")
	}
	if f, _ := c.find("invitation_name"); c.has("invitation_name") && !c.has("invitation") && !c.has("invitation_file") {
		r.warn(f, "has no effect without invitation or invitation_file")
	}
	if f, _ := c.find("renew_expired_days"); c.RenewExpired > 0 && !c.has("ca_key_file") {
		r.warn(f, "has no effect without ca_key_file")
	}
	if f, ok := c.find("joins_per_minute"); ok && c.JoinsPerMinute != 60 && !c.has("ca_key_file") {
		r.warn(f, "has no effect without ca_key_file")
	}
}

// setInvitation accepts line breaks, unlike other texts, because terminals add them to a token.
func setInvitation(c *Config, v value) error {
	token, ok := decode[string](v)
	return put(&c.Invitation, strings.TrimSpace(token), rule(ok))
}

// maxExpiredDays is the lifetime of a CA that Kith creates.
const maxExpiredDays = 3650

func setRenewExpired(c *Config, v value) error {
	days, ok := v.whole(0, maxExpiredDays)
	return put(&c.RenewExpired, time.Duration(days)*24*time.Hour, v.numeric(ok))
}

// maxJoinsPerMinute is more than members pass on: the three of a token take 1,200 requests a minute each.
const maxJoinsPerMinute = 10000

func setJoinsPerMinute(c *Config, v value) error {
	n, ok := v.whole(1, maxJoinsPerMinute)
	return put(&c.JoinsPerMinute, int(n), v.numeric(ok))
}
