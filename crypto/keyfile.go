package crypto

import (
	"errors"
	"fmt"
	"io/fs"

	"kith/internal/atomicfile"
	"kith/internal/secret"
	"kith/internal/textfile"
)

const maxKeyFile = 4096 // bytes

// LoadKey reads a file that Save has written: 64 hexadecimal digits, with any white space around them. Its
// errors do not contain the file's contents, nor a key that is passed instead of the path.
func LoadKey(path string) (*PrivateKey, error) {
	if secret.IsKey(path) {
		return nil, fmt.Errorf("crypto: load key: the argument %w", secret.ErrKey)
	}
	text, err := textfile.ReadTrimmed(path, maxKeyFile)
	if errors.Is(err, textfile.ErrTooLong) {
		err = fmt.Errorf("longer than %d bytes, want 64 hexadecimal digits: %w", maxKeyFile, ErrBadKey)
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err // the path is added below
	}
	if err != nil {
		return nil, fmt.Errorf("crypto: load key from %s: %w", path, err)
	}
	k, err := parseKeyHex(text)
	if err != nil {
		return nil, fmt.Errorf("crypto: load key from %s: %w", path, err)
	}
	return k, nil
}

// Save writes the key to a new file that only its owner can read (mode 0600, or an ACL on Windows),
// completely or not at all. If the file exists, Save returns an error that wraps fs.ErrExist.
func (k *PrivateKey) Save(path string) error {
	if err := atomicfile.Create(path, []byte(k.Hex()+"\n"), 0o600); err != nil {
		return fmt.Errorf("crypto: save key to %s: %w", path, err)
	}
	return nil
}
