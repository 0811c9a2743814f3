package cli

import (
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// A memoryRoom is how much memory this process can still allocate.
type memoryRoom struct {
	bytes int64  // 0 if it is not known
	under string // the limit that leaves the least, such as "ulimit -v"; empty for the machine's memory
}

func (r *memoryRoom) lower(bytes int64, under string) {
	if bytes = max(bytes, 1); r.bytes == 0 || bytes < r.bytes {
		*r = memoryRoom{bytes, under}
	}
}

// freeMemory reads the limits of Linux from the root of the file system: the machine's memory, the resource limits
// of the process, and the limits of its control group, as in a container. Other systems lack these files.
func freeMemory(root fs.FS) (r memoryRoom) {
	if kib, ok := numberIn(root, "proc/meminfo", "MemAvailable:"); ok {
		r.lower(kib<<10, "")
	}
	for _, l := range []struct{ name, limit, used string }{
		{"ulimit -v", "Max address space", "VmSize:"},
		{"ulimit -d", "Max data size", "VmData:"},
	} {
		if limit, ok := numberIn(root, "proc/self/limits", l.limit); ok {
			kib, _ := numberIn(root, "proc/self/status", l.used)
			r.lower(limit-kib<<10, l.name)
		}
	}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // a line is ID:CONTROLLERS:PATH
	for line := range strings.Lines(string(groups)) {
		if _, group, ok := strings.Cut(strings.TrimSpace(line), "::"); ok {
			r.lowerToGroup(root, cgroupV2, group)
		} else if _, group, ok := strings.Cut(strings.TrimSpace(line), ":memory:"); ok {
			r.lowerToGroup(root, cgroupV1, group)
		}
	}
	return r
}

// cgroupFiles are the names in one version of control groups. cache is the line of memory.stat that counts cached
// files, which are part of used but which the kernel frees when needed.
type cgroupFiles struct{ mount, limit, used, cache string }

var (
	cgroupV1 = cgroupFiles{"sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_cache "}
	cgroupV2 = cgroupFiles{"sys/fs/cgroup", "memory.max", "memory.current", "file "}
)

// lowerToGroup applies the limits of a control group and its parents. A container may see only the topmost.
func (r *memoryRoom) lowerToGroup(root fs.FS, files cgroupFiles, group string) {
	for group = path.Join("/", group); ; group = path.Dir(group) {
		dir := path.Join(files.mount, group)
		if limit, ok := numberIn(root, path.Join(dir, files.limit), ""); ok {
			used, _ := numberIn(root, path.Join(dir, files.used), "")
			cache, _ := numberIn(root, path.Join(dir, "memory.stat"), files.cache)
			r.lower(limit-max(used-cache, 0), "the limit of the control group")
		}
		if group == "/" {
			return
		}
	}
}

// numberIn returns the number after prefix in the first line of a file that begins with it. It returns false if
// there is no such file or line, or if the line has a word instead, such as "unlimited".
func numberIn(root fs.FS, file, prefix string) (int64, bool) {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, err := strconv.ParseInt(word, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// roughSize has the precision of an estimate.
func roughSize(bytes int64) string {
	switch {
	case bytes < 1e9:
		return fmt.Sprintf("%.0f MB", float64(bytes)/1e6)
	case bytes < 10e9:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(bytes)/1e9), ".0") + " GB"
	}
	return fmt.Sprintf("%.0f GB", float64(bytes)/1e9)
}
