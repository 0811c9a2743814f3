// Package liveheap lets one process ask another how much of its memory survives a garbage collection.
//
// Resident memory also has garbage, and pages that the runtime has not returned yet. GODEBUG=gctrace=1 prints the live
// heap only in whole MiB, and as of the last collection, which may have run during a fault.
package liveheap

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"
)

// SocketVariable is the environment variable with the path of the Unix socket on which a node calls [Serve].
const SocketVariable = "SOAK_HEAP_SOCKET"

// Serve answers each connection with a new measurement, and returns the first error.
func Serve(ln net.Listener) error {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return err
		}
		_, err = fmt.Fprint(conn, measure())
		if err := errors.Join(err, conn.Close()); err != nil {
			return err
		}
	}
}

// measure returns the bytes of live objects and of stacks, so that leaked goroutines count too.
func measure() uint64 {
	runtime.GC()
	runtime.GC() // the contents of a sync.Pool survive one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc + stats.StackInuse
}

// Read returns the live bytes of the process that serves a socket.
func Read(socket string, timeout time.Duration) (bytes int, err error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	_, err = fmt.Fscan(conn, &bytes)
	return bytes, err
}
