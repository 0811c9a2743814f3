//go:build linux

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"kith/bench/load"
)

// A command is a cell with a script for Kith and one for its peer. Each makes $N operations of $SIZE bytes,
// and prints the bytes that have arrived, unless the cell has a check that does so.
type command struct {
	count        int // at the usual time, unless that exceeds maxBytes
	peer         string
	kith, other  string
	input, check string // scripts before and after the measurement
	twice        bool   // measures the second run
}

const maxBytes = 200 << 20

// Scripts call these functions. repeat runs a command $N times.
const prelude = `
	a() { kith --node "$PWD/a.sock" "$@"; }
	b() { kith --node "$PWD/b.sock" "$@"; }
	repeat() { for ((i = 0; i < N; i++)); do "$@" <data; done; }
`

const (
	oneText  = `head -c "$SIZE" /dev/zero | tr '\0' x >data`
	blocks   = `rm -rf tree inbox/tree; mkdir tree; head -c $((N * SIZE)) /dev/urandom >tree/data`
	files    = `rm -rf tree inbox/tree; mkdir tree; head -c $((N * SIZE)) /dev/urandom | split -a 6 -b "$SIZE" - tree/`
	sameTree = `diff -r tree inbox/tree >&2; echo $((N * SIZE))`
	download = `printf 'GET /bytes/%d HTTP/1.0\r\n\r\n' $((N * SIZE))`

	natsRequest = `repeat nats request echo --raw --no-templates --force-stdin | wc -c`
	copyKith    = `b cp -r tree a: >&2`
	copyRsync   = `rsync -a --fsync -e 'ssh -F ssh_config' tree "a:$PWD/inbox"`
)

func curlCalls(port int) string {
	return fmt.Sprintf(`curl -sSf --unix-socket b.sock --data-binary @data "http://kith/v1/call?peer=a&port=%d&n=[1-$N]" | wc -c`, port)
}

func natsRequests(subject string) string {
	return `nats request ` + subject + ` --raw --no-templates --count "$N" "$(<data)" | wc -c`
}

func curlThrough(host string) string {
	return `curl -sSf -x "socks5h://$PROXY" -o /dev/null -w '%{size_download}' "http://` + host + `/bytes/$((N * SIZE))"`
}

// commands has the operation and the variant as its keys. For lines, Kith's script is only the flags of kith sub.
var commands = map[string]command{
	"lines/raw":  {count: 200_000, peer: "nats", kith: "--raw"},
	"lines/text": {count: 100_000, peer: "nats"},
	"lines/json": {count: 100_000, peer: "nats", kith: "-o json"},
	"call/":      {count: 10, peer: "nats", input: oneText, kith: `repeat b call a 1 - | wc -c`, other: natsRequest},
	"call/key":   {count: 10, peer: "nats", input: oneText, kith: `repeat b call --key k @echo - | wc -c`, other: natsRequest},
	"call/http":  {count: 500, peer: "nats", input: oneText, kith: curlCalls(1), other: natsRequests("echo")},
	"call/serve": {count: 100, peer: "nats", input: oneText, kith: curlCalls(2), other: natsRequests("command")},
	"send/": {
		count: 10, peer: "nats", input: oneText,
		kith:  `repeat b send a 3 - >&2; b call a 5 "sink $((N * SIZE)) 4000"`,
		other: `repeat nats pub sink -q --no-templates --force-stdin; nats request take --raw "sink $((N * SIZE)) 4000"`,
	},
	"members/":     {count: 10, peer: "nats", input: ": >data", kith: `repeat b members | grep -c '^a '`, other: `repeat nats rtt 1 | grep -c '^tls:'`},
	"connect/":     {count: 200, peer: "ssh", kith: download + ` | b connect a 80 | wc -c`, other: download + ` | ssh -F ssh_config -W ` + webAddr + ` a | wc -c`},
	"proxy/":       {count: 200, peer: "ssh", kith: curlThrough("a.kith"), other: curlThrough(webAddr)},
	"cp/blocks":    {count: 200, peer: "rsync", input: blocks, kith: copyKith, other: copyRsync, check: sameTree},
	"cp/files":     {count: 2000, peer: "rsync", input: files, kith: copyKith, other: copyRsync, check: sameTree},
	"cp/unchanged": {count: 4000, peer: "rsync", input: files + "; touch -d 2020-01-01 tree/*", kith: copyKith, other: copyRsync, check: sameTree, twice: true},
}

func (c cell) command() (command, bool) {
	command, ok := commands[c.op+"/"+c.variant]
	return command, ok && (c.size == 0) == (c.op == "members")
}

// commandServers start what the scripts of each system connect to.
var commandServers = map[string]func(*system) error{"command": serveKith, "nats": serveNATS, "ssh": serveSSH, "rsync": serveSSH}

func (s *system) startAll(scripts ...string) error {
	for _, script := range scripts {
		if err := s.start(script); err != nil {
			return err
		}
	}
	return nil
}

func serveKith(s *system) error {
	proxy := s.addr()
	s.env = append(s.env, "PROXY="+proxy)
	if _, err := s.startServer(programs["python"]); err != nil {
		return err
	}
	const a, b = `kith --node "$PWD/a.sock" `, `kith --node "$PWD/b.sock" `
	if err := os.Mkdir(filepath.Join(s.home, "inbox"), 0o700); err != nil {
		return err
	}
	err := s.startAll(a+"serve 2 -- cat", a+"expose 80 "+webAddr, a+"expose --files inbox --write", b+`proxy --listen "$PROXY"`)
	if err != nil {
		return err
	}
	return s.await(prelude + `b call a 2 x; b cp a:; N=1 SIZE=1; ` + curlThrough("a.kith"))
}

func serveNATS(s *system) error {
	args, err := s.startServer(programs["nats.go"])
	if err != nil {
		return err
	}
	s.env = append(s.env, "NATS_URL=tls://"+args.Address, "NATS_CA=ca.pem", "NATS_CERT=b.crt", "NATS_KEY=b.key", "NATS_TIMEOUT=1m")
	if err := s.start(`nats reply command --command 'printenv NATS_REQUEST_BODY' 2>/dev/null`); err != nil {
		return err
	}
	return s.await(`nats request command --raw x | grep x`)
}

// serveSSH uses the cipher of Kith's sessions. Each server has an address of its own.
func serveSSH(s *system) error {
	proxy := s.addr()
	s.env = append(s.env, "PROXY="+proxy)
	if err := load.ConfigureSSH(s.home, fmt.Sprint("127.0.1.", s.lastPort%256)); err != nil {
		return err
	}
	if _, err := s.shell(`mkdir -p inbox /run/sshd; printf 'Ciphers aes128-gcm@openssh.com\nKexAlgorithms curve25519-sha256\n' >>ssh_config`); err != nil {
		return err
	}
	if err := s.start(`"$(command -v sshd)" -D -e -f sshd_config`); err != nil {
		return err
	}
	if err := s.await("ssh -F ssh_config a true"); err != nil {
		return err
	}
	if err := s.start(`ssh -F ssh_config -N -D "$PROXY" a`); err != nil {
		return err
	}
	return s.awaitListener(proxy)
}

// serveBytes is the origin of the downloads.
func serveBytes(w http.ResponseWriter, r *http.Request) {
	left, err := strconv.Atoi(r.PathValue("n"))
	w.Header().Set("Content-Length", r.PathValue("n"))
	for block := make([]byte, 1<<20); left > 0 && err == nil; left -= len(block) {
		_, err = w.Write(block[:min(left, len(block))])
	}
}

func (s *system) commandMeter(name string) meter {
	return func(c cell, span load.Span) (load.Values, error) {
		command, _ := c.command()
		count := min(command.count, maxBytes/max(1, c.size))
		if c.op == "lines" {
			count = min(count, maxBytes/4/c.size) // they are kept in two files
		}
		count = max(1, int(int64(count)*int64(span.Time)/int64(usualTime)))
		switch {
		case c.op == "lines" && name == "nats":
			return s.lines(c, count, "nats sub logs --raw", `program "{\"api\": \"lines\", \"address\": \"$NATS_URL\"}"`)
		case c.op == "lines":
			return s.lines(c, count, `kith --node "$PWD/a.sock" sub logs `+command.kith, "b pub logs --timeout 100s")
		case name == command.peer:
			return s.runCommand(c, count, command, command.other)
		}
		return s.runCommand(c, count, command, command.kith)
	}
}

func (s *system) runCommand(c cell, count int, command command, script string) (load.Values, error) {
	begin := fmt.Sprintf("%sN=%d SIZE=%d\n", prelude, count, c.size)
	if command.twice {
		command.input += "; " + script
	}
	if _, err := s.shell(begin + command.input); err != nil {
		return nil, err
	}
	var out string
	values, err := s.timed(count, func() (_ int, err error) {
		out, err = s.shell(begin + script)
		time.Sleep(20 * time.Millisecond) // the time of a server's children counts when it has waited for them
		return count, err
	})
	if err == nil && command.check != "" {
		out, err = s.shell(begin + command.check)
	}
	if err != nil {
		return nil, err
	}
	if arrived, err := strconv.Atoi(out); err != nil || arrived < count*max(1, c.size) {
		return nil, fmt.Errorf("%q of %d bytes have arrived", out, count*max(1, c.size))
	}
	return values, nil
}

// lineMark begins each line, before its number. No format of a subscriber adds or escapes it.
const lineMark = "~"

// lines publishes the lines of a file to a subscriber, which writes them into another file.
func (s *system) lines(c cell, count int, subscriber, publisher string) (_ load.Values, err error) {
	const words = "level=info path=/api/v2/orders/48213 user=zoe status=200 took=12.7ms "
	var input bytes.Buffer
	filler := strings.Repeat(words, c.size/len(words)+1)[:max(0, c.size-len(lineMark)-10)]
	for i := range count {
		fmt.Fprintf(&input, "%s%09d %s\n", lineMark, i, filler)
	}
	heard := filepath.Join(s.home, "heard")
	if err := errors.Join(os.WriteFile(filepath.Join(s.home, "lines"), input.Bytes(), 0o600), os.WriteFile(heard, nil, 0o600)); err != nil {
		return nil, err
	}
	sub := s.command("exec " + subscriber + " >heard")
	if err := sub.Start(); err != nil {
		return nil, err
	}
	s.pids = append(s.pids, sub.Process.Pid)
	defer func() {
		s.pids = s.pids[:len(s.pids)-1]
		err = cmp.Or(err, sub.Process.Kill())
		_ = sub.Wait() // it was killed
	}()
	if err := s.await(prelude + "echo ready | " + publisher + "; grep -q ready heard"); err != nil {
		return nil, err
	}
	return s.timed(count, func() (int, error) {
		if _, err := s.shell(prelude + publisher + " <lines"); err != nil {
			return 0, err
		}
		return countLines(heard, fmt.Appendf(nil, "%s%09d ", lineMark, count-1))
	})
}

// countLines follows a file until it has the last line, or has stopped growing.
func countLines(name string, last []byte) (int, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var text bytes.Buffer
	for grown := time.Now(); time.Since(grown) < 10*time.Second; time.Sleep(5 * time.Millisecond) {
		from := max(0, text.Len()-len(last))
		n, err := text.ReadFrom(f)
		if err != nil {
			return 0, err
		}
		if bytes.Contains(text.Bytes()[from:], last) {
			break
		}
		if n > 0 {
			grown = time.Now()
		}
	}
	return bytes.Count(text.Bytes(), []byte(lineMark)), nil
}
