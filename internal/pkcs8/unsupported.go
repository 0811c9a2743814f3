package pkcs8

import (
	"crypto/x509/pkix"
	"errors"
	"strings"
)

// An UnsupportedError names a method of encryption that this package does not implement.
type UnsupportedError struct {
	Name string
	// Legacy means that OpenSSL 3 has the cipher only in its legacy provider.
	Legacy bool
}

// Error suggests another file for the output, because OpenSSL 3.0 truncates it before it reads the input.
func (e *UnsupportedError) Error() string {
	return "unsupported encryption: " + e.Name + " (openssl pkcs8 -topk8 -in FILE -out NEW" + e.Options() + " converts it)"
}

// Options returns what a command of OpenSSL needs at its end to read the key. e may be nil.
func (e *UnsupportedError) Options() string {
	if e != nil && e.Legacy {
		return " -provider default -provider legacy"
	}
	return ""
}

// Unsupported returns nil unless Decrypt fails because of the method with which a key is encrypted.
func Unsupported(der []byte) *UnsupportedError {
	_, err := parseEncryption(der)
	e, _ := errors.AsType[*UnsupportedError](err)
	return e
}

// methods are the others that "openssl pkcs8" writes, by their OID or its beginning.
var methods = []struct {
	oid string
	UnsupportedError
}{
	{"1.2.840.113549.3.7", UnsupportedError{"3DES", false}}, // the default of "openssl req" in 3.0
	{"1.2.840.113549.3.2", UnsupportedError{"RC2", true}},
	{"1.3.14.3.2.7", UnsupportedError{"DES", true}},
	{"1.3.6.1.4.1.11591.4.11", UnsupportedError{"scrypt", false}},
	{"1.2.840.113549.1.12.1.3", UnsupportedError{"3DES with the key derivation of PKCS #12", false}},
	{"1.2.840.113549.1.12.1.4", UnsupportedError{"3DES with the key derivation of PKCS #12", false}},
	{"1.2.840.113549.1.12.1", UnsupportedError{"RC2 or RC4 with the key derivation of PKCS #12", true}},
	{"1.2.840.113549.1.5", UnsupportedError{"DES or RC2 with PBKDF1", true}},
	{"1.2.840.113549.2", UnsupportedError{"PBKDF2 with another hash than SHA-1, SHA-256, SHA-384 or SHA-512", false}},
	{"1.2.392.200011.61.1.1.1", UnsupportedError{"Camellia", false}},
	{"1.2.410.200046.1.1", UnsupportedError{"ARIA", false}},
	{"2.16.840.1.101.3.4.1", UnsupportedError{"AES in another mode than CBC", false}},
}

func unsupported(a pkix.AlgorithmIdentifier) error {
	oid := a.Algorithm.String()
	for _, m := range methods {
		if strings.HasPrefix(oid+".", m.oid+".") {
			return &m.UnsupportedError
		}
	}
	return &UnsupportedError{Name: "algorithm " + oid}
}
