package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"kith/control/internal/locate"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell."`
}

func (completionCmd) Help() string {
	return `
Prints a script with which the shell completes commands, flags and their values. While a node runs, this
includes the names of members, ports and services.

Example:

    kith completion bash > ~/.local/share/bash-completion/completions/kith
    kith completion zsh > /usr/local/share/zsh/site-functions/_kith
    kith completion fish > ~/.config/fish/completions/kith.fish
`
}

func (c *completionCmd) Run(a *app) error {
	_, err := io.WriteString(a.stdout, completionScripts[c.Shell])
	return err
}

// completeArg is the first argument with which the shells request candidates. The second is the command
// line before the cursor.
const completeArg = "__complete"

// The scripts complete file names if there are no candidates. Bash replaces only what follows the last : or =
// of a word.
var completionScripts = map[string]string{
	"bash": `_kith() {
	local line=${COMP_LINE:0:COMP_POINT} word candidate
	word=${line##*[[:space:]]}
	COMPREPLY=()
	while IFS=$'\t' read -r candidate _; do
		COMPREPLY+=("${candidate#"${word%"$2"}"}")
		[[ $candidate != *[:=] ]] || compopt -o nospace
	done < <("$1" ` + completeArg + ` "$line" 2>/dev/null)
}
complete -o default -F _kith kith
`,
	"zsh": `#compdef kith
_kith() {
	local -a whole partial
	local value description
	while IFS=$'\t' read -r value description; do
		case $value in
		*[:=]) partial+=("${value//:/\\:}:$description") ;;
		*) whole+=("${value//:/\\:}:$description") ;;
		esac
	done < <("${words[1]}" ` + completeArg + ` "${(j: :)words[1,CURRENT-1]} $PREFIX" 2>/dev/null)
	(( $#whole + $#partial )) || { _files; return }
	_describe kith whole -- partial -S ''
}
if [ "$funcstack[1]" = _kith ]; then _kith "$@"; else compdef _kith kith; fi
`,
	"fish": `function __kith_complete
	set -l kith (commandline -opc)[1]
	set -l found ($kith ` + completeArg + ` (commandline -cp | string collect) 2>/dev/null)
	if test (count $found) -gt 0
		printf '%s\n' $found
	else
		__fish_complete_path (commandline -ct)
	end
end
complete -c kith -f -a '(__kith_complete)'
`,
}

// A candidate is a word that can follow, with a description that some shells show.
type candidate struct{ text, help string }

// complete prints the candidates for the last word of a command line.
func complete(ctx context.Context, out io.Writer, line string) error {
	parser, err := newParser(new(cli))
	if err != nil {
		return err
	}
	c := &completer{ctx: ctx, at: parser.Model.Node}
	for _, one := range c.complete(splitLine(line)) {
		if _, err := fmt.Fprintf(out, "%s\t%s\n", one.text, one.help); err != nil {
			return err
		}
	}
	return nil
}

// splitLine splits a command line like a shell. The last word is the one to complete, and may be empty.
func splitLine(line string) []string {
	words, quote, escaped := []string{""}, rune(0), false
	for _, r := range line {
		last := &words[len(words)-1]
		switch {
		case escaped:
			*last += string(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped = true
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote == 0 && (r == ' ' || r == '\t' || r == '\n'):
			if *last != "" {
				words = append(words, "")
			}
		default:
			*last += string(r)
		}
	}
	return words
}

// A completer follows the words of a command line.
type completer struct {
	ctx  context.Context
	at   *kong.Node // the last command
	args []string   // the arguments after it
	node string     // the value of --node
}

func (c *completer) complete(words []string) []candidate {
	last := words[len(words)-1]
	var flag *kong.Flag // that waits for its value
	for _, word := range words[min(1, len(words)-1) : len(words)-1] {
		name, value, hasValue := strings.Cut(word, "=")
		switch {
		case flag != nil:
			c.setNode(flag, word)
			flag = nil
		case word == "--":
			return nil // a program and its arguments follow
		case strings.HasPrefix(word, "-"):
			if flag = c.flag(name); flag != nil && hasValue {
				c.setNode(flag, value)
			}
			if hasValue || (flag != nil && flag.IsBool()) {
				flag = nil
			}
		case c.child(word) != nil:
			c.at = c.child(word)
		default:
			c.args = append(c.args, word)
		}
	}
	name, value, hasValue := strings.Cut(last, "=")
	switch {
	case flag != nil:
		return c.values(flag.Value, last, "")
	case strings.HasPrefix(last, "--") && hasValue:
		if flag = c.flag(name); flag == nil {
			return nil
		}
		return c.values(flag.Value, value, name+"=")
	case strings.HasPrefix(last, "-"):
		return matching(c.flags(), last, "")
	case len(c.at.Children) > 0:
		return matching(c.commands(), last, "")
	}
	if n := len(c.at.Positional); n > 0 {
		i := min(len(c.args), n-1)
		if len(c.args) < n || c.at.Positional[i].IsCumulative() {
			return c.values(c.at.Positional[i], last, "")
		}
	}
	return nil
}

func (c *completer) setNode(f *kong.Flag, value string) {
	if f.Name == "node" {
		c.node = value
	}
}

func (c *completer) child(name string) *kong.Node {
	i := slices.IndexFunc(c.at.Children, func(n *kong.Node) bool { return n.Name == name && !n.Hidden })
	if i < 0 || len(c.args) > 0 {
		return nil
	}
	return c.at.Children[i]
}

// flag returns the flag with a name such as --node or -o, or nil.
func (c *completer) flag(name string) *kong.Flag {
	for _, group := range c.at.AllFlags(true) {
		for _, f := range group {
			if name == "--"+f.Name || (f.Short != 0 && name == "-"+string(f.Short)) {
				return f
			}
		}
	}
	return nil
}

func (c *completer) flags() (all []candidate) {
	for _, group := range c.at.AllFlags(true) {
		for _, f := range group {
			text := "--" + f.Name
			if !f.IsBool() {
				text += "="
			}
			all = append(all, candidate{text, f.Help})
		}
	}
	return all
}

func (c *completer) commands() (all []candidate) {
	for _, n := range c.at.Children {
		if !n.Hidden {
			all = append(all, candidate{n.Name, n.Help})
		}
	}
	return all
}

// topics returns what can follow the arguments of kith help.
func (c *completer) topics() []candidate {
	of := completer{at: c.at.Parent}
	for _, name := range c.args {
		if of.at = of.child(name); of.at == nil {
			return nil
		}
	}
	all := of.commands()
	if len(c.args) == 0 {
		all = append(all, candidate{"exit-codes", ""})
	}
	return all
}

// values returns the candidates for a flag or an argument. Its tag complete says what it is, if its type does
// not. Lists are separated by commas.
func (c *completer) values(v *kong.Value, text, prefix string) []candidate {
	if i := strings.LastIndex(text, ",") + 1; v.IsSlice() && v.Flag != nil {
		prefix, text = prefix+text[:i], text[i:]
	}
	var all []candidate
	switch what := v.Tag.Get("complete"); {
	case v.Enum != "":
		for _, one := range v.EnumSlice() {
			all = append(all, candidate{text: one})
		}
	case what == "command":
		all = c.topics()
	case what != "":
		all = c.fromNode(what)
	}
	if _, ok := v.Target.Interface().(netFlag); ok {
		all = []candidate{{"cluster", ""}, {"open", ""}}
	}
	return matching(all, text, prefix)
}

// plainName matches texts that no shell interprets. Members choose their names and those of their ports.
var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func matching(all []candidate, text, prefix string) []candidate {
	all = slices.DeleteFunc(all, func(c candidate) bool { return !strings.HasPrefix(c.text, text) })
	for i := range all {
		all[i].text = prefix + all[i].text
	}
	return all
}

// completeTimeout is how long the shell waits for a node.
const completeTimeout = time.Second

// fromNode returns names that the running node knows: of nodes on this machine, members, ports of the member
// in the first argument, services with @, or members with a port.
func (c *completer) fromNode(what string) (all []candidate) {
	ctx, cancel := context.WithTimeout(c.ctx, completeTimeout)
	defer cancel()
	if what == "node" {
		for _, s := range locate.Running(ctx) {
			all = appendPlain(all, "", s.Name, "", "process "+strconv.Itoa(s.PID))
		}
		return all
	}
	client, err := locate.Find(ctx, c.node)
	if err != nil {
		return nil
	}
	defer client.Close()
	members, _ := client.Members(ctx) // without an answer there are no candidates
	ports, _ := client.Ports(ctx, "", "")
	switch what {
	case "member", "peer":
		all = append(all, candidate{"self", "this node"})
		for _, m := range members.Members {
			all = appendPlain(all, "", cmp.Or(m.Name, m.ID), "", m.State)
		}
	case "folder":
		for _, p := range ports.Ports {
			if p.Number == filesPort {
				all = appendPlain(all, "", p.Node, ":", p.Name)
			}
		}
	}
	for _, p := range ports.Ports {
		number := strconv.Itoa(int(p.Number))
		switch {
		case what == "port" && len(c.args) > 0 && (p.Node == c.args[0] || p.ID == c.args[0]):
			all = append(all, candidate{number, plainOr(p.Name, "")})
		case what == "member:port":
			all = appendPlain(all, "", p.Node, ":"+number, plainOr(p.Name, ""))
		}
		if what == "peer" || what == "member:port" {
			all = appendPlain(all, "@", p.Name, "", "service")
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.text, b.text) })
	return slices.CompactFunc(all, func(a, b candidate) bool { return a.text == b.text })
}

func plainOr(text, other string) string {
	if plainName.MatchString(text) {
		return text
	}
	return other
}

func appendPlain(all []candidate, before, name, after, help string) []candidate {
	if plainName.MatchString(name) {
		all = append(all, candidate{before + name + after, plainOr(help, "")})
	}
	return all
}
