//go:build unix

package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/safetext"
)

// The commands in the documentation work as they are written there, one example after the other. Only the
// addresses are replaced by free ones.
func TestDocs_Commands(t *testing.T) {
	const clusters, open = "../../docs/CLUSTERS.md", "../../docs/OPEN-NETWORKS.md"
	machines := example(t, clusters, "Several machines") +
		"cd ../one\n" + example(t, clusters, "Renew certificates") + example(t, clusters, "Revoke a node")
	for _, test := range []struct {
		name, script string
		want         string // a pattern for the whole output
		endless      bool   // the last command only ends with Ctrl-C
	}{
		{"cluster", example(t, clusters, "First steps"), `(?s)\balive\b.*\nHELLO`, false},
		{"authority", machines, `(?s)Next: kith up -c b\.json.*pki/b\.crt +ok.*pki/ca\.crl +1 .*\nb +`, false},
		{"open network", example(t, open, "First steps"), `(?s)capabilities +MyProtocol/1.*foo -> bar`, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			runExample(t, test.script, regexp.MustCompile(test.want), test.endless)
		})
	}
}

// memberB starts the member that the programs in the documentation call, at the address that
// onLoopback makes their seed.
const memberB = `kith init --name a
kith init --name b --listen 127.0.0.1:24081
kith up -c b.json &
kith --node b serve 8080 -- tr a-z A-Z &
until kith --node b call self 8080 ready; do sleep 0.1; done
`

var onLoopback = strings.NewReplacer(`":24080"`, `"127.0.0.1:0"`, "10.0.0.1:24080", "127.0.0.1:24081",
	"seed_host:", `local_host: "127.0.0.1:0", seed_host:`)

// saveProgram returns a command that writes a file.
func saveProgram(name, text string) string {
	return "cat >" + name + " <<'END'\n" + onLoopback.Replace(text) + "\nEND\n"
}

func TestDocs_ReadmeProgram(t *testing.T) {
	t.Parallel()
	program := `package main
		import ("context"; "fmt"; "kith/cluster"; "kith/port")
		func main() { fmt.Println(run(context.Background())) }
		func run(ctx context.Context) error {` + codeBlock(t, "../../README.md", "Kith", "go") + "return nil }"
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	build := "go -C " + safetext.Quote(here) + ` build -o "$PWD/main" "$PWD/main.go"` + "\n"
	runExample(t, memberB+saveProgram("main.go", program)+build+"./main", regexp.MustCompile("HELLO <nil>"), false)
}

// The examples of the page, one after the other, are one script.
func TestDocs_Scripts(t *testing.T) {
	t.Parallel()
	block := func(heading string) string { return codeBlock(t, "../../docs/JAVASCRIPT.md", heading, "js") }
	serve, handler, _ := strings.Cut(block("Handlers"), "// echo.js")
	script := block("Start a node") + serve + block("Connections") + strings.ReplaceAll(block("Errors"), "500", "60000") + `
		const echoed = await (await p2p.connect("self", 8081)).request(0, reply, 600000);
		console.log(String(Buffer.from(echoed)));
		await p2p.close();`
	files := saveProgram("main.js", script) + saveProgram("echo.js", handler)
	runExample(t, memberB+files+"kith run --turn 10m main.js", regexp.MustCompile("(?s)hello\n.*HELLO\n"), false)
}

var (
	// A command is a line of a block, where another one or sudo may precede it, or is quoted in a sentence.
	blockCommand  = regexp.MustCompile(`(?m)(?:^|&& |sudo |\$ )(kith (?:[a-z]|--).*)`)
	quotedCommand = regexp.MustCompile("`(kith (?:[a-z]|--)[^`\n]*)`")
	commandEnd    = regexp.MustCompile(` +#.*| &.*| [|>].*|\$\(.*`)
	unknown       = regexp.MustCompile(`unexpected argument|unknown flag`)
)

// The documentation names no command and no flag that does not exist.
func TestDocs_CommandLines(t *testing.T) {
	parser, err := newParser(new(cli))
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append(pages, "../../README.md", "../../SECURITY.md", "../../deploy/README.md") {
		if name := filepath.Base(page); name == "BENCHMARKS.md" || name == "WIRE.md" { // other names begin with kith there
			continue
		}
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		var commands [][]string
		for i, part := range strings.Split("\n"+string(text), "\n```") {
			pattern := quotedCommand
			if i%2 == 1 {
				pattern = blockCommand
			}
			commands = append(commands, pattern.FindAllStringSubmatch(part, -1)...)
		}
		found += len(commands)
		for _, m := range commands {
			line := commandEnd.ReplaceAllString(exampleValues.Replace(m[1]), "")
			if _, err := parser.Parse(strings.Fields(line)[1:]); err != nil && unknown.MatchString(err.Error()) {
				t.Errorf("%s: %s: %v", page, line, err)
			}
		}
	}
	if found < 100 {
		t.Errorf("found only %d command lines", found)
	}
}

// example returns the first block of commands in a section.
func example(t *testing.T, page, heading string) string {
	t.Helper()
	return codeBlock(t, page, heading, "")
}

// codeBlock returns the first block in a language after a heading.
func codeBlock(t *testing.T, page, heading, language string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	for i, block := range strings.Split("\n"+section, "\n```") {
		if code, ok := strings.CutPrefix(block, language+"\n"); ok && i%2 == 1 {
			return code + "\n"
		}
	}
	t.Fatalf("%s has no example under %q", page, heading)
	return ""
}

var (
	buildLine    = regexp.MustCompile(`(?m)^go build .*\n`)
	exampleAddrs = regexp.MustCompile(`\b127\.0\.0\.1:[1-9]\d*`)
)

// runExample runs commands until they have ended or, if they are endless, until the output has what is
// wanted.
func runExample(t *testing.T, script string, want *regexp.Regexp, endless bool) {
	t.Helper()
	free := map[string]string{}
	script = exampleAddrs.ReplaceAllStringFunc(buildLine.ReplaceAllString(script, ""), func(addr string) string {
		if free[addr] == "" {
			free[addr] = freeAddress(t)
		}
		return free[addr]
	})
	runtimeDir, err := os.MkdirTemp("", "k") // short enough for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(runtimeDir)
	output, err := os.Create(runtimeDir + "/output")
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // enough to compile a program
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "XDG_RUNTIME_DIR="+runtimeDir)
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }() // also what runs in the background
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for done := false; !done; {
		select {
		case err = <-ended:
			done = true
		case <-time.After(100 * time.Millisecond):
		}
		out, readErr := os.ReadFile(output.Name())
		switch {
		case readErr != nil:
			t.Fatal(readErr)
		case endless && want.Match(out):
			return
		case done && (err != nil || !want.Match(out)):
			t.Fatalf("%v, want output like %v:\n%s\n%s", err, want, script, out)
		}
	}
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
