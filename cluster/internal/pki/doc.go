// Package pki implements what the members of a cluster do together about certificates: they exchange
// revocation lists ([Lists]), and ask a member with the key of the CA ([Signer]) to renew their
// certificates ([Renewal]). Signers exchange the certificates that they have issued ([Issued]). Package
// cert decides what a certificate or a set of lists means.
//
//	exchange.go    offers, requests and transfers, for a catalog
//	revocation.go  the catalog of kith-crl/2, and the file that keeps the lists
//	legacy.go      the catalog of kith-crl/1, and which members cannot enforce a revocation
//	issued.go      the catalog of kith-issued/1, and its files
//	registry.go    the issued certificates, and when a signer merges lists; no I/O
package pki
