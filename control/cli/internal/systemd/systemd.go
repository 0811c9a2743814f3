// Package systemd reports the state of a service to systemd, as sd_notify(3) and sd_watchdog_enabled(3)
// specify: each message is a datagram with a line NAME=value, sent to the Unix socket that the environment
// variable NOTIFY_SOCKET names.
package systemd

import (
	"context"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"kith/internal/deadline"
)

// A Notifier sends messages about this process. All methods are safe for concurrent use, and do nothing if
// systemd expects no messages.
type Notifier struct {
	socket   string        // empty if no messages are expected
	watchdog time.Duration // systemd kills the service after this time without a message; 0 means never
	log      *slog.Logger
	failed   sync.Once // logs the first message that cannot be sent
}

// FromEnvironment returns the Notifier for this process. It removes the variables, so that programs that
// this process starts do not send messages.
func FromEnvironment(log *slog.Logger) *Notifier {
	n := &Notifier{socket: take("NOTIFY_SOCKET"), log: log}
	pid := take("WATCHDOG_PID")
	interval, err := time.ParseDuration(take("WATCHDOG_USEC") + "us")
	if err == nil && interval > 0 && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		n.watchdog = interval
	}
	return n
}

func take(variable string) string {
	defer os.Unsetenv(variable)
	return os.Getenv(variable)
}

// Ready reports that the service has started, or has finished reloading.
func (n *Notifier) Ready() { n.send("READY=1") }

// Reloading reports that the service loads its configuration again. Ready must follow.
func (n *Notifier) Reloading() { n.send("RELOADING=1" + monotonic()) }

// Stopping reports that the service is shutting down.
func (n *Notifier) Stopping() { n.send("STOPPING=1") }

// Status sets the line that systemctl status shows.
func (n *Notifier) Status(text string) {
	n.send("STATUS=" + strings.ReplaceAll(text, "\n", " ")) // a second line could be another message
}

// statusInterval is how often Run looks for a new status.
const statusInterval = 2 * time.Second

// Run sends the status whenever it has changed, and messages for the watchdog while live returns true. It
// returns when ctx is cancelled.
func (n *Notifier) Run(ctx context.Context, status func() string, live func() bool) {
	if n.socket == "" {
		return
	}
	var loops sync.WaitGroup
	defer loops.Wait()
	if n.watchdog > 0 {
		loops.Go(func() { n.feedWatchdog(ctx, live) })
	}
	sent := ""
	for pause := time.Duration(0); deadline.Sleep(ctx, pause); pause = deadline.Align(statusInterval) {
		if now := status(); now != sent {
			n.Status(now)
			sent = now
		}
	}
}

// Wait sends a message every waitInterval, each of which gives the start another waitExtension.
const (
	waitInterval  = 5 * time.Second
	waitExtension = time.Minute
)

// Wait keeps systemd from killing a service that is waiting for something before Ready, at its start or during a
// reload. It returns when ctx is cancelled.
func (n *Notifier) Wait(ctx context.Context) {
	message, pause := "EXTEND_TIMEOUT_USEC="+strconv.FormatInt(waitExtension.Microseconds(), 10), waitInterval
	if n.watchdog > 0 {
		message += "\nWATCHDOG=1"
		pause = min(pause, n.watchdog/4) // half of the time may have passed since the last message of Run
	}
	for n.socket != "" && deadline.Sleep(ctx, pause) {
		n.send(message)
	}
}

// feedWatchdog sends a message every half interval, as sd_watchdog_enabled(3) recommends. If live returns
// false, it asks again soon, because a process that was only suspended continues at once.
func (n *Notifier) feedWatchdog(ctx context.Context, live func() bool) {
	for pause := time.Duration(0); deadline.Sleep(ctx, pause); {
		pause = n.watchdog / 20
		if live() {
			n.send("WATCHDOG=1")
			pause = n.watchdog / 2
		}
	}
}

func (n *Notifier) send(message string) {
	if n.socket == "" {
		return
	}
	if err := sendTo(n.socket, message); err != nil {
		n.failed.Do(func() { n.log.Warn("cannot send the state of the service to systemd", "err", err) })
	}
}

// sendTimeout is how long a message waits if systemd does not read.
const sendTimeout = time.Second

// sendTo sends one datagram. If the path begins with @, package net uses an abstract socket.
func sendTo(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
