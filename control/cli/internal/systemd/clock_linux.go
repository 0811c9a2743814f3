package systemd

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// monotonic returns the line with the time of a reload, without which Type=notify-reload ignores it.
func monotonic() string {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every kernel has this clock
	return fmt.Sprintf("\nMONOTONIC_USEC=%d", now.Nano()/1000)
}
