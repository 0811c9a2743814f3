package files

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/windows"
)

const (
	noBlock             = 0
	umask   fs.FileMode = 0
)

func maxOpenFiles() int64 { return 1 << 20 }

// lockFile returns ErrBusy if another copy has locked f, and errors.ErrUnsupported if the file system has no
// locks. Windows denies reads of locked bytes, so it locks one that no file has.
func lockFile(f *os.File) error {
	at := windows.Overlapped{OffsetHigh: math.MaxInt32}
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &at)
	switch {
	case errors.Is(err, windows.ERROR_LOCK_VIOLATION):
		return ErrBusy
	case errors.Is(err, windows.ERROR_INVALID_FUNCTION):
		return errors.ErrUnsupported
	}
	return err
}

func isOurs(fs.FileInfo) bool { return true }

// hasOtherNames is always true, because of short names such as PUBKEY~1.STA.
func hasOtherNames(fs.FileInfo) bool { return true }

func setEntryTime(dir *os.Root, name string, modified time.Time) error {
	return dir.Chtimes(name, time.Time{}, modified)
}

func isSparse(fs.FileInfo) bool { return false }

// copyOwner keeps nothing: a new file inherits the access rights of its directory.
func copyOwner(*os.File, fs.FileInfo) (keptUser, keptGroup bool) { return false, false }

// A fileID is the same for all names of a file in one directory.
type fileID struct {
	high, low uint32
	name      string // in capitals, for an entry that cannot be opened, such as a link
}

func identify(dir *os.Root, name string) (fileID, error) {
	info, err := dir.Lstat(name)
	if err != nil {
		return fileID{}, err
	}
	byName := fileID{name: strings.ToUpper(name)}
	if !info.IsDir() && !info.Mode().IsRegular() {
		return byName, nil
	}
	f, err := dir.Open(name)
	if err != nil {
		return byName, nil
	}
	defer f.Close()
	var file windows.ByHandleFileInformation
	err = windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &file)
	return fileID{high: file.FileIndexHigh, low: file.FileIndexLow}, err
}

func isWriteProtected(_ *os.Root, _ string, info fs.FileInfo) (bool, error) {
	return info.Mode()&0o200 == 0, nil
}
