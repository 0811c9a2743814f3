// Package endorsement creates and verifies the statement that a key of a process acts for a certificate.
//
// An endorsement has the form of a self-signed certificate, so that TLS and gossip carry it in front of the real ones.
// Only its key says anything about the member: code that needs names, dates or rights must call Strip. Package cert
// decides which certificates may endorse, and SECURITY.md has the risks.
//
//	subject, issuer         the common name Name
//	key                     the ed25519 key of the process, which signs the endorsement
//	serial number           1 for the first endorsement of that key, and so on
//	authorityKeyIdentifier  the SHA-256 of the real certificate
//	subjectKeyIdentifier    the signature of the real certificate's key under statement
//
// # Why it grants no further rights
//
//   - Names, rights, expiry and revocation come only from the certificate. An endorsement cannot carry names or further
//     extensions.
//   - The certificate's key signs the process key and the whole certificate. So only its holder can endorse, and the
//     signature is useless with another certificate for the same key. The message has its own context, so no TLS handshake
//     yields such a signature.
//   - The process key signs the certificate's hash, so a member cannot attach its certificate to another member's ID. A
//     copied endorsement is useless, because handshakes and records prove the process key.
//   - Both keys sign a sequence number. While the latest certificate is valid, an earlier one that is replayed in gossip does
//     not displace it. Sessions do not compare the numbers, so the holder of a process key can use each of its endorsements
//     until that certificate expires or is revoked.
//   - A process key cannot endorse, and neither can the certificate of a guest or from an invitation. No signer admits or
//     renews an endorsement.
//   - Reports that make a node stop count once for each certificate key, not for each process. A new process can still end
//     the waiting connections of one with the same name that is considered dead, even if that was only cut off.
//
// # Beside the standards
//
// Unlike the proxy certificates of RFC 3820, endorsements have no expiry of their own, are bound to the whole certificate, and
// can neither be restricted to roles nor delegate further. They differ from the delegated credentials of RFC 9345 as follows:
//
//   - The CA gives no permission (section 4.2). The RFC's extension DelegationUsage keeps certificates that are used elsewhere
//     from delegating, because an RSA signature may be forged there (section 7.6). Default certificates lack it, so the
//     verifier's process_keys takes its place, for all certificates of its CAs. One forged signature for any RSA certificate
//     with both usages then admits an attacker, even if that certificate is never used with Kith.
//   - There is no short expiry (section 7.1). A stolen delegated key lasts for 7 days, and a stolen process key for as long as
//     its certificate and its renewals. Neither can be revoked alone (section 7.3). Against an attacker who can use the
//     certificate's key, even briefly, the RFC's expiry does not help either.
//   - digitalSignature is needed only if the certificate has a key usage. The RFC always requires it (section 4.2).
//   - The algorithms are not signed, which the RFC does (section 4). Here the process key is always ed25519, and the
//     certificate's key has one algorithm for each type.
//   - The process key signs too, which the RFC does not need: there, a key is not the identity of a member.
//
// # Rare cases
//
//   - A server that offers the RSA key exchange of TLS 1.2 may have a padding oracle, with which an attacker can forge
//     an endorsement. Do not give its key to a node.
//   - A revoked replica returns with the same process key as soon as it gets a new certificate.
//   - After a light member's crash, Flush and calls to all providers can wait for its old ID for 45 s.
//   - The one-way messages of a restarted member can overtake unhandled messages of its old process.
//   - If a member that needs a relay crashes in a loop, its old IDs can delay gossip for minutes.
package endorsement
