package cert

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"kith/internal/safetext"
)

// lockWait is how long a call waits for another one that writes to the same directory.
const lockWait = 30 * time.Second

// errLocked means that another process, or another call in this one, has the lock.
var errLocked = errors.New("locked")

// lock waits until no other process writes to the directory. The lock ends with unlock or with the
// process; the file stays.
func (d Dir) lock() (unlock func(), err error) {
	path := d.file(".lock")
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		file, err := openLocked(path)
		if err == nil {
			// Only for the message of another process.
			_ = file.Truncate(0)
			_, _ = fmt.Fprintf(file, "process %d", os.Getpid())
			return func() { file.Close() }, nil
		}
		if !errors.Is(err, errLocked) {
			return nil, writeError(path, err)
		}
		if time.Since(began) > lockWait {
			owner, _ := os.ReadFile(path)
			return nil, errorf("%s is in use: %s has been writing to it for more than %v", d.dir(), safetext.Line(strings.TrimSpace(string(owner)), 40), lockWait)
		}
	}
}

const lockMode fs.FileMode = 0o600
