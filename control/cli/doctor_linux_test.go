package cli

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"
)

func init() { programs["small-buffers"] = smallBuffers }

// smallBuffers runs a program whose sockets keep the buffers that the system gives them, because the limit
// net.core.rmem_max cannot be changed for one process or namespace. A seccomp filter rejects SO_RCVBUF and
// SO_RCVBUFFORCE.
func smallBuffers() {
	runtime.LockOSThread() // the filter applies to this thread, which becomes the program
	const (
		load, equal, end        = 0x20, 0x15, 0x06 // instructions of classic BPF
		number, level, option   = 0, 24, 32        // offsets in struct seccomp_data
		allow, reject           = 0x7fff0000, 0x00050000 | uint32(syscall.EPERM)
		noNewPrivileges, filter = 38, 22 // of prctl
	)
	code := []syscall.SockFilter{
		{Code: load, K: number},
		{Code: equal, K: syscall.SYS_SETSOCKOPT, Jf: 5},
		{Code: load, K: level},
		{Code: equal, K: syscall.SOL_SOCKET, Jf: 3},
		{Code: load, K: option},
		{Code: equal, K: syscall.SO_RCVBUF, Jt: 2},
		{Code: equal, K: 33, Jt: 1},
		{Code: end, K: allow},
		{Code: end, K: reject},
	}
	program := syscall.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	path, err := exec.LookPath(os.Args[1])
	if err == nil {
		_, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, noNewPrivileges, 1, 0, 0, 0, 0)
		if errno == 0 {
			_, _, errno = syscall.RawSyscall(syscall.SYS_PRCTL, filter, 2, uintptr(unsafe.Pointer(&program)))
		}
		if err = errno; errno == 0 {
			err = syscall.Exec(path, os.Args[1:], os.Environ())
		}
	}
	fmt.Fprintln(os.Stderr, "small-buffers:", err)
	os.Exit(2)
}
