package cli

import (
	"errors"
	"io/fs"
	"os"

	"kith/control/internal/exit"
)

// Some commands write keys and then print a report. Once the keys are written, such a command cannot be repeated,
// so a full disk behind standard output has to stop it before that.

// reportSize returns the bytes to reserve for the report of such a command, and 0 for all other commands.
func reportSize(cmd any) int64 {
	const base, perCertificate = 4096, 2048 // a certificate takes less than 1 KiB in JSON
	switch c := cmd.(type) {
	case *initCmd, *certsCACmd, *certsProtectCmd:
		return base
	case *certsNodeCmd:
		return base + perCertificate*int64(len(c.Names))
	case *devp2pKeyCmd:
		if c.Out != "" {
			return base
		}
	}
	return 0
}

// withReport calls run if out has room for the report of cmd. Not every file can reserve room, so if only the
// report fails nevertheless, the error says that the work is done.
func withReport(cmd any, out *os.File, run func() error) error {
	size := reportSize(cmd)
	if size == 0 {
		return run()
	}
	if err := reserveRoom(out, size); err != nil {
		return &fs.PathError{Op: "write", Path: out.Name(), Err: err}
	}
	err := run()
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == out.Name() {
		return exit.With(err, exit.Failed, "all files are written and only the output is lost, so do not repeat the command")
	}
	return err
}
