package cert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"kith/internal/pkcs8"
	"kith/internal/safetext"
	"kith/internal/textfile"
)

const (
	blockCert = "CERTIFICATE"
	blockKey  = "PRIVATE KEY"
	blockCRL  = "X509 CRL"
)

const (
	// maxPEM limits the size of a file to about a thousand certificates.
	maxPEM = 1 << 20
	// maxCRL is the limit for revocation lists: about a million revoked certificates.
	maxCRL = 64 << 20
)

// EncodeCerts encodes certificates in PEM.
func EncodeCerts(certs ...*x509.Certificate) []byte {
	var b []byte
	for _, c := range certs {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: blockCert, Bytes: c.Raw})...)
	}
	return b
}

// EncodeKey encodes a private key in PEM (PKCS#8).
func EncodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("cert: encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der}), nil
}

// EncodeCRL encodes a revocation list in PEM.
func EncodeCRL(list *x509.RevocationList) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: blockCRL, Bytes: list.Raw})
}

// DecodeCerts decodes one or more certificates. It ignores text between the PEM blocks, but rejects
// blocks of another type. Like the other functions here it also reads files in UTF-16.
func DecodeCerts(data []byte) ([]*x509.Certificate, error) {
	return decodeAll(data, maxPEM, blockCert, x509.ParseCertificate)
}

// DecodeCRLs decodes one or more revocation lists.
func DecodeCRLs(data []byte) ([]*x509.RevocationList, error) {
	return decodeAll(data, maxCRL, blockCRL, x509.ParseRevocationList)
}

// DecodeKey decodes one private key in PKCS#8 or the older formats for EC and RSA. It does not
// check whether a node may have such a key. For an encrypted key, the error wraps ErrEncrypted.
func DecodeKey(data []byte) (crypto.Signer, error) { return decodeKey(data, "") }

// decodeKey also decodes an encrypted key if the passphrase is not empty.
func decodeKey(data []byte, passphrase string) (crypto.Signer, error) {
	blocks, err := decodeBlocks(data, maxPEM)
	if err != nil {
		return nil, err
	}
	var key crypto.Signer
	for _, b := range blocks {
		if b.Type == "EC PARAMETERS" { // openssl ecparam -genkey puts it first
			continue
		}
		if key != nil {
			return nil, errors.New("cert: more than one block; a key file has one private key")
		}
		if key, err = parseKey(b, passphrase); err != nil {
			return nil, err
		}
	}
	if key == nil {
		return nil, errors.New("cert: no private key")
	}
	return key, nil
}

func parseKey(b *pem.Block, passphrase string) (crypto.Signer, error) {
	if b.Type == pkcs8.BlockType && passphrase != "" {
		return decryptKey(b.Bytes, passphrase)
	}
	if b.Type == pkcs8.BlockType || b.Headers["DEK-Info"] != "" {
		// OpenSSL 3.0 truncates the output before it reads the input, so they must be different files.
		return nil, fmt.Errorf("cert: %w; write it without one (openssl pkey -in FILE -out NEW)", ErrEncrypted)
	}
	var key any
	var err error
	switch b.Type {
	case blockKey:
		key, err = x509.ParsePKCS8PrivateKey(b.Bytes)
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(b.Bytes)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(b.Bytes)
	default:
		return nil, wrongBlock(b.Type, blockKey)
	}
	if err != nil {
		return nil, fmt.Errorf("cert: private key: %w", err)
	}
	switch key := key.(type) {
	case ed25519.PrivateKey:
		return key, nil
	case *ecdsa.PrivateKey:
		return key, nil
	case *rsa.PrivateKey:
		return key, nil
	}
	return nil, fmt.Errorf("cert: private key: %T cannot sign: %w", key, ErrKey)
}

func decodeAll[T any](data []byte, limit int, want string, parse func([]byte) (T, error)) ([]T, error) {
	blocks, err := decodeBlocks(data, limit)
	if err != nil {
		return nil, err
	}
	var all []T
	for i, b := range blocks {
		if b.Type != want {
			return nil, wrongBlock(b.Type, want)
		}
		one, err := parse(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("cert: block %d (%s): %w", i+1, want, err)
		}
		all = append(all, one)
	}
	return all, nil
}

// decodeBlocks returns all PEM blocks. Unlike encoding/pem it rejects a damaged block, because the
// missing certificate would be noticed only when a peer is rejected.
func decodeBlocks(data []byte, limit int) ([]*pem.Block, error) {
	data = textfile.Decode(data)
	switch {
	case len(bytes.TrimSpace(data)) == 0:
		return nil, errors.New("cert: empty")
	case len(data) > limit:
		return nil, fmt.Errorf("cert: more than %d bytes", limit)
	}
	if text := encodingProblem(data); text != "" {
		return nil, errors.New("cert: " + text)
	}
	var blocks []*pem.Block
	for rest := data; ; {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			break
		}
		blocks = append(blocks, b)
	}
	switch begun := bytes.Count(data, begin); {
	case begun == 0:
		return nil, errors.New("cert: not PEM: no line begins with -----BEGIN")
	case begun != len(blocks):
		return nil, fmt.Errorf("cert: %d PEM blocks begin, %d can be read: the file is truncated or damaged", begun, len(blocks))
	}
	return blocks, nil
}

// encodingProblem names the cause if a file is not PEM because a program has changed its encoding.
func encodingProblem(data []byte) string {
	switch head := data[:min(len(data), 4096)]; {
	case bytes.Contains(head, []byte(`-----\n`)):
		return `it has the characters \n instead of line breaks`
	case bytes.Contains(data, begin):
		return ""
	case data[0] == 0x30:
		return "not PEM; it looks like DER (openssl x509 -inform der -in FILE converts it)"
	case bytes.HasPrefix(data, []byte("LS0tLS1CRUdJTi")):
		return "PEM that is encoded in base64 once more (base64 -d decodes it)"
	case bytes.HasPrefix(data, []byte("MI")):
		return "not PEM: the lines -----BEGIN … and -----END … are missing around the base64"
	case bytes.Contains(head, []byte("BEGIN ")):
		return "not PEM: BEGIN and END need five hyphens on both sides; a text program may have replaced them"
	}
	return ""
}

var begin = []byte("-----BEGIN ")

// eachBlock calls f with each PEM block, or nil for a damaged one. Unlike pem.Decode it loses no
// block after a damaged one.
func eachBlock(data []byte, f func(b *pem.Block)) {
	for i := bytes.Index(data, begin); i >= 0; {
		data = data[i:]
		block := data
		if i = bytes.Index(data[len(begin):], begin); i >= 0 {
			i += len(begin)
			block = data[:i]
		}
		b, _ := pem.Decode(block)
		f(b)
	}
}

// decodeBundle decodes the certificates of authorities. If some of them are valid, it skips the
// others, and returns why.
func decodeBundle(data []byte) (all []*x509.Certificate, skipped []error, err error) {
	if len(data) <= maxPEM {
		eachBlock(textfile.Decode(data), func(b *pem.Block) {
			c, err := decodeAuthority(b)
			if err != nil {
				err = fmt.Errorf("cert: certificate %d is ignored: %s", len(all)+len(skipped)+1, strings.TrimPrefix(err.Error(), "cert: "))
				skipped = append(skipped, err)
				return
			}
			all = append(all, c)
		})
	}
	if len(all) == 0 {
		all, err = DecodeCerts(data)
		return all, nil, err
	}
	return all, skipped, nil
}

func decodeAuthority(b *pem.Block) (*x509.Certificate, error) {
	if b == nil {
		return nil, errors.New("cert: truncated or damaged")
	}
	if b.Type != blockCert {
		return nil, wrongBlock(b.Type, blockCert)
	}
	c, err := x509.ParseCertificate(b.Bytes)
	if err != nil {
		return nil, err
	}
	return c, checkAuthority(c)
}

func wrongBlock(got, want string) error {
	return fmt.Errorf("cert: %s instead of %s", safetext.Line(got, 40), want)
}
