// Package pki implements what the members of a cluster do together about certificates: they exchange
// revocation lists ([Exchange]), and ask a member with the key of the CA ([Signer]) to renew their
// certificates ([Renewal]). Package cert decides what a certificate or a set of lists means.
package pki
