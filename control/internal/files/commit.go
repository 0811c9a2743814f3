package files

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"kith/internal/sockerr"
)

const (
	// maxBatch and maxBatchBytes limit the files that are synced together. A file that is replaced needs its
	// space twice until then.
	maxBatch      = 512
	maxBatchBytes = 64 << 20
	// parallelSyncs lets a journal combine the syncs of a batch.
	parallelSyncs = 16
)

// A commit is a complete file or directory that waits to be made permanent.
type commit struct {
	path   string
	file   *os.File
	info   fs.FileInfo // of file
	size   int64
	isNew  bool         // the file must be on the disk before finish, or a power failure could leave it empty
	finish func() error // sets its name, permissions and time
	close  func()
	err    error
}

// A committer syncs and finishes batches in the background while the receiver collects the next one.
type committer struct {
	settle func(path string, err error) error
	batch  []*commit
	bytes  int64

	named, naming []*commit     // the arguments of the running step
	running       chan struct{} // closed when that has returned
	diskFailed    bool          // belongs to the running step
}

// committers counts those of the process, which share its file descriptors.
var committers atomic.Int64

func (c *committer) start(settle func(string, error) error) {
	c.settle = settle
	committers.Add(1)
}

// stop must follow finish.
func (c *committer) stop() {
	<-c.running
	committers.Add(-1)
}

// add returns the error of an earlier batch, if that aborts the copy.
func (c *committer) add(next commit) error {
	c.batch = append(c.batch, &next)
	c.bytes += next.size
	// With three batches, and two descriptors for a directory, all copies use at most half of the limit.
	if int64(len(c.batch)) < min(maxBatch, maxOpenFiles()/12/committers.Load()) && c.bytes < maxBatchBytes {
		return nil
	}
	return c.rotate()
}

// finish commits everything that was added. The last batch needs three rotations, and each of them also runs after
// an error, so that all files are closed.
func (c *committer) finish() error {
	first := c.rotate()  // begins to sync its data and to set its names
	second := c.rotate() // begins to sync these names
	third := c.rotate()  // waits for that, reports the results and closes the files
	return cmp.Or(first, second, third)
}

// rotate waits for the running step, and starts the next one with the collected batch.
func (c *committer) rotate() (err error) {
	if c.running != nil {
		<-c.running
	}
	for _, done := range c.named {
		if err == nil { // a failed disk is reported once
			err = c.settle(done.path, done.err)
		}
		done.close()
	}
	named, naming, running := c.naming, c.batch, make(chan struct{})
	c.named, c.naming, c.running = named, naming, running
	c.batch, c.bytes = nil, 0
	go func() {
		defer close(running)
		c.step(named, naming)
	}()
	return err
}

// step makes the names of one batch permanent, and gives those of the next. One sync serves both, which
// halves the time that the disk needs for small files. It sets the error of each commit.
func (c *committer) step(named, naming []*commit) {
	batch := slices.Clone(named)
	for _, next := range naming {
		if next.isNew {
			batch = append(batch, next)
		}
	}
	syncAll(batch)
	for _, next := range naming {
		if next.err == nil {
			next.err = next.finish()
		}
		_, isDisk := errors.AsType[*DiskError](next.err)
		if isDisk || isUnwritableDisk(next.err) || sockerr.Is(next.err, syscall.EIO) {
			c.diskFailed = true
		}
	}
}

func syncAll(batch []*commit) {
	if syncFileSystem(batch) {
		return
	}
	var syncs sync.WaitGroup
	for first := range min(parallelSyncs, len(batch)) {
		syncs.Go(func() {
			for i := first; i < len(batch); i += parallelSyncs {
				if err := syncFile(batch[i].file, batch[i].isNew); err != nil {
					batch[i].err = &DiskError{err}
				}
			}
		})
	}
	syncs.Wait()
}

// syncFile syncs a file or a directory. Windows can only sync what is open for writing, and some file systems
// cannot sync directories.
func syncFile(f *os.File, writable bool) error {
	if !writable && runtime.GOOS == "windows" {
		return nil
	}
	err := f.Sync()
	if !writable && (errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)) {
		return nil
	}
	return err
}

func syncDir(dir *os.Root) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	return syncFile(f, false)
}
