package cert

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"strings"

	"kith/internal/safetext"
)

// A formatError is about a file that this package cannot read, but that a command converts.
//
// The command always writes another file: OpenSSL 3.0 truncates its output before it reads the input,
// which would destroy the only copy of a key.
type formatError struct {
	err     error
	purpose string // of the command
	command string // with FILE for its input, and later NEW for its output
	suffix  string // NEW is FILE with this at its end
}

func convertible(problem, command string) error {
	return &formatError{err: errors.New(problem), purpose: "write a copy in PEM", command: command, suffix: ".pem"}
}

func (e *formatError) Error() string { return "cert: " + e.text() }

func (e *formatError) text() string { return e.textWith("FILE", "NEW") }

func (e *formatError) Unwrap() error { return e.err }

func (e *formatError) textWith(file, output string) string {
	before, after, _ := strings.Cut(e.command, "FILE")
	command := before + file + strings.Replace(after, "NEW", output, 1)
	return e.err.Error() + "; " + e.purpose + " and use that: " + command
}

// textFor is Describe for an error about a file, with its path in the command that converts it. A
// field of Material has no path.
func textFor(err error, file string) string {
	e, ok := err.(*formatError)
	if !ok || file == "CA" || file == "Cert" || file == "Key" || file == "CRL" || file == "-" {
		return Describe(err)
	}
	return e.textWith(safetext.Quote(file), safetext.Quote(file+e.suffix))
}

// formatProblem says what data is instead of PEM. It returns nil for damaged PEM.
func formatProblem(data []byte) error {
	head := data[:min(len(data), 4096)]
	firstLine, _, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n"))
	switch {
	case bytes.Contains(head, []byte(`-----\n`)):
		return errorf(`it has the characters \n instead of line breaks`)
	case bytes.HasPrefix(firstLine, begin) && bytes.Contains(firstLine, []byte("-----END ")):
		return errorf("its line breaks are missing; a shell removes them from a variable without quotes")
	case bytes.Contains(data, begin):
		return nil
	case data[0] == 0x30:
		return derProblem(data)
	case bytes.HasPrefix(data, []byte("LS0tLS1CRUdJTi")):
		return convertible("PEM that is encoded in base64 once more", "(umask 077; base64 -d < FILE > NEW)")
	case bytes.HasPrefix(data, []byte("MI")), bytes.HasPrefix(data, []byte("MC4CAQ")), bytes.HasPrefix(data, []byte("MHcCAQ")):
		return errorf("not PEM: the lines -----BEGIN … and -----END … are missing around the base64")
	case bytes.Contains(head, []byte("BEGIN ")):
		return errorf("not PEM: BEGIN and END need five hyphens on both sides; a text program may have replaced them")
	}
	return errorf("not PEM: no line begins with -----BEGIN")
}

// oidRC2 is the encoding of pbeWithSHAAnd40BitRC2-CBC, with which OpenSSL before 3.0 encrypted the
// certificates in PKCS #12.
const oidRC2 = "\x06\x0a\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x01\x06"

// derProblem recognizes the kind of a binary file by the first elements of its ASN.1 sequence.
func derProblem(der []byte) error {
	var top struct{ First, Second asn1.RawValue }
	if _, err := asn1.Unmarshal(der, &top); err != nil {
		return errorf("not PEM: no line begins with -----BEGIN")
	}
	var what, command string
	_, notCert := x509.ParseCertificate(der)
	isPKCS12 := top.First.Tag == asn1.TagInteger && bytes.Equal(top.First.Bytes, []byte{3})
	switch {
	case notCert == nil:
		what, command = "DER, a certificate", "openssl x509 -inform der"
	case isPKCS12 && bytes.Contains(der, []byte(oidRC2)):
		what, command = "PKCS #12 with RC2", "openssl pkcs12 -legacy -nodes"
	case isPKCS12:
		what, command = "PKCS #12", "openssl pkcs12 -nodes"
	case top.First.Tag == asn1.TagOID:
		what, command = "DER, certificates in PKCS #7", "openssl pkcs7 -inform der -print_certs"
	case top.First.Tag == asn1.TagInteger:
		what, command = "DER, a private key", "openssl pkey -inform der"
	case top.Second.Tag == asn1.TagOctetString:
		what, command = "DER, an encrypted private key", "openssl pkcs8 -inform der"
	case hasTime(top.First.Bytes):
		what, command = "DER, a revocation list", "openssl crl -inform der"
	default:
		return errorf("not PEM; it looks like DER, but of no certificate, private key or revocation list")
	}
	return convertible("not PEM; it looks like "+what, command+" -in FILE -out NEW")
}

// hasTime reports whether one of the elements is a time. In a certificate the times are nested.
func hasTime(elements []byte) bool {
	for len(elements) > 0 {
		var v asn1.RawValue
		if v, elements = nextElement(elements); isTime(v.Tag) {
			return true
		}
	}
	return false
}
