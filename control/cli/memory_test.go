package cli

import (
	"testing"
	"testing/fstest"
)

func TestFreeMemory(t *testing.T) {
	const unlimited = "Max data size             unlimited            unlimited            bytes\n"
	for name, c := range map[string]struct {
		files map[string]string
		want  memoryRoom
	}{
		"no limit": {map[string]string{"proc/self/limits": unlimited}, memoryRoom{8000 << 10, ""}},
		"ulimit -v": {
			map[string]string{"proc/self/limits": unlimited + "Max address space         4096000              unlimited            bytes\n"},
			memoryRoom{3000 << 10, "ulimit -v"},
		},
		"ulimit -d, exceeded": {
			map[string]string{"proc/self/limits": "Max data size             1024                 1024                 bytes\n"},
			memoryRoom{1, "ulimit -d"},
		},
		"cgroup v2, limit of a parent": {map[string]string{
			"proc/self/cgroup":               "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.max":   "max\n",
			"sys/fs/cgroup/a/memory.max":     "5000\n",
			"sys/fs/cgroup/a/memory.current": "3000\n",
			"sys/fs/cgroup/a/memory.stat":    "anon 1000\nfile_mapped 7\nfile 2000\n",
		}, memoryRoom{4000, "the limit of the control group"}},
		"cgroup v1, in a container": {map[string]string{
			"proc/self/cgroup":                           "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "5000\n",
			"sys/fs/cgroup/memory/memory.usage_in_bytes": "3000\n",
		}, memoryRoom{2000, "the limit of the control group"}},
	} {
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemTotal:       16000 kB\nMemAvailable:    8000 kB\n")},
			"proc/self/status": {Data: []byte("VmSize:\t    1000 kB\nVmData:\t     100 kB\n")},
		}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := freeMemory(root); got != c.want {
			t.Errorf("%s: freeMemory = %+v, want %+v", name, got, c.want)
		}
	}
	if got := freeMemory(fstest.MapFS{}); got != (memoryRoom{}) {
		t.Errorf("freeMemory without /proc = %+v, want unknown", got)
	}
}
