package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"kith/cluster"
	"kith/control/cli/internal/output"
	"kith/control/internal/daemon"
	"kith/control/internal/exit"
	"kith/internal/secret"
	"kith/internal/wiring"
)

// configFormat has the keys and the schema of configurations.
var configFormat = wiring.Of(new(cluster.Config))

type configCmd struct {
	Check   configCheckCmd   `cmd:"" help:"List all problems of a configuration and its certificates."`
	Show    configShowCmd    `cmd:"" help:"Show the value of every key, and with --origin where it comes from."`
	Explain configExplainCmd `cmd:"" help:"Describe keys and their allowed values."`
	Schema  configSchemaCmd  `cmd:"" help:"Print the JSON schema of configurations."`
}

// settings are the flags --set.
type settings struct {
	Set []string `sep:"none" help:"Set a configuration key, as the environment variable KITH_<KEY> does; can be repeated." placeholder:"KEY=VALUE"`
}

// load reads a configuration. The flags --set override environment variables, these the file, and
// the file the defaults.
func (s settings) load(a *app, file string) (*cluster.Config, error) {
	data, err := readInput(a, file, maxFile)
	if err != nil {
		hint := ""
		if errors.Is(err, fs.ErrNotExist) {
			hint = "kith init creates a configuration"
		}
		return nil, exit.Errorf(exit.Config, hint, "config: %w", err)
	}
	return s.parse(a, file, data)
}

const (
	configIsText = "a configuration can only contain text"
	linkHint     = "rename the file or directory, or use a symbolic link to it"
)

// parse is like load for a file with this content.
func (s settings) parse(a *app, file string, data []byte) (*cluster.Config, error) {
	c, err := s.parseQuietly(a, file, data)
	if err == nil {
		printWarnings(a, c)
	}
	return c, err
}

func (s settings) parseQuietly(a *app, file string, data []byte) (*cluster.Config, error) {
	layers := []cluster.Layer{{Name: file, Data: data}}
	for _, k := range configFormat.Keys() {
		name := envName(k.Name)
		text, ok := os.LookupEnv(name)
		if name == invitationVariable {
			text, ok = quoteJSON(a.invitation), a.invitation != "" // a token may begin with a quote
		}
		if ok {
			if err := checkSetting("$"+name, k.Name, text); err != nil {
				return nil, exit.With(err, exit.Config, linkHint)
			}
			layers = append(layers, newLayer("$"+name, k.Name, text))
		}
	}
	for _, set := range s.Set {
		key, text, found := strings.Cut(set, "=")
		if !found {
			return nil, exit.Errorf(exit.Usage, "kith config explain lists the keys",
				"--set %s: must be KEY=VALUE", set)
		}
		if err := checkSetting("--set", key, set); err != nil {
			return nil, exit.With(err, exit.Config, linkHint)
		}
		layers = append(layers, newLayer("--set", key, text))
	}
	c, err := cluster.FromLayers(layers...)
	if err != nil {
		return nil, exit.With(err, exit.Config, configHint(err))
	}
	return c, nil
}

// checkSetting rejects a value that is not UTF-8. It quotes no key, passphrase or token.
func checkSetting(name, key, text string) error {
	value := strings.TrimPrefix(text, key+"=")
	isSecret := keyNamed(key).Hides(value) || secret.IsKey(value)
	if isSecret && !utf8.ValidString(text) {
		return fmt.Errorf("%s: the value of %s is not valid UTF-8; %s", name, key, configIsText)
	}
	return checkUTF8(name, text, configIsText)
}

func printWarnings(a *app, c *cluster.Config) {
	for _, w := range c.Warnings {
		a.Note("kith: warning: %s", w)
	}
}

// newLayer creates a configuration with one key. A text needs no quotes, and neither does a list of
// texts that are separated by commas.
func newLayer(name, key, text string) cluster.Layer {
	isJSON := strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "[")
	switch typeOf(key) {
	case "text":
		if !isJSON {
			text = quoteJSON(text)
		}
	case "list of texts", "text or list of texts":
		if !isJSON && text != "null" {
			text = listJSON(text)
		}
	case "number", "whole number":
		if !json.Valid([]byte(text)) { // 8,5 would be a number and a key
			text = quoteJSON(text)
		}
	}
	l := cluster.Layer{Name: name, Data: withKey(key, cmp.Or(text, `""`))}
	if !strings.HasPrefix(text, `"`) && hasSyntaxError(l) { // the rule of the key says more than a column of this layer
		l.Data = withKey(key, quoteJSON(text))
	}
	return l
}

func withKey(key, value string) []byte {
	section, inner, nested := strings.Cut(key, ".")
	if nested {
		value = fmt.Sprintf("{%s: %s}", quoteJSON(inner), value)
	}
	return fmt.Appendf(nil, "{%s: %s}", quoteJSON(section), value)
}

func hasSyntaxError(l cluster.Layer) bool {
	_, err := cluster.FromLayers(l)
	e, ok := errors.AsType[*cluster.ConfigError](err)
	return ok && e.Problems[0].Key == ""
}

// listJSON splits a text at white space and commas. In a node kith://ID@HOST,HOST commas belong to it.
func listJSON(text string) string {
	isNode := strings.Contains(text, "kith://")
	list := strings.FieldsFunc(text, func(r rune) bool { return (r == ',' && !isNode) || unicode.IsSpace(r) })
	quoted, _ := json.Marshal(list) // never fails for texts
	return string(quoted)
}

func quoteJSON(text string) string {
	quoted, _ := json.Marshal(text) // never fails for a string
	return string(quoted)
}

func envName(key string) string {
	return "KITH_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// typeOf returns the type of a key, or an empty string if there is no such key.
func typeOf(key string) string { return keyNamed(key).Type }

// keyNamed returns the zero Key if there is no such key.
func keyNamed(name string) cluster.Key {
	for _, k := range configFormat.Keys() {
		if k.Name == name {
			return k
		}
	}
	return cluster.Key{}
}

// configHint names the command that explains the first invalid key.
func configHint(err error) string {
	if e, ok := errors.AsType[*cluster.ConfigError](err); ok {
		for _, p := range e.Problems {
			key, _, _ := strings.Cut(p.Key, "[")
			if typeOf(key) != "" {
				return "kith config explain " + key
			}
			if key == "open" || strings.HasPrefix(key, "open.") {
				return "kith config explain open"
			}
		}
	}
	return "kith config explain lists the keys; kith init creates a configuration"
}

// checkStart returns why a node would not start with a configuration, or else warnings, such as what expires
// soon.
func checkStart(c *cluster.Config) (warnings []string, err error) {
	now, err := daemon.Check(c)
	if pending, _ := c.CheckInvitation(); pending && err == nil { // daemon.Check has reported the error
		state := "has no certificate yet"
		if exists(c.Cert) {
			state = "needs a new identity"
		}
		return []string{"the node " + state + "; only a signer can tell whether its invitation is valid"}, nil
	}
	if now == nil {
		return nil, err
	}
	if err := c.CAKeyErr(); err != nil {
		warnings = append(warnings, "this node will neither renew certificates nor accept invitations: "+err.Error())
	}
	return append(warnings, certWarnings(now.Trust, now.Expiring(time.Now()))...), nil
}

type configCheckCmd struct {
	File string `arg:"" help:"The configuration, or - for standard input."`
	settings
}

func (configCheckCmd) Help() string {
	return `
Checks a configuration, and the certificates, keys, programs and directories that it names. It neither starts
a node nor creates the node's files. If it succeeds, kith up can fail only because of the machine, for example
if an address is in use: kith doctor -c FILE checks that.

Example:

    kith config check a.json
`
}

func (c *configCheckCmd) Run(a *app) error {
	if err := c.enterConfigDir(a, &c.File); err != nil {
		return err
	}
	conf, err := c.load(a, c.File)
	if err != nil {
		return err
	}
	warnings, err := checkStart(conf)
	if err != nil {
		return err
	}
	doc := struct {
		Schema   int      `json:"schema"`
		File     string   `json:"file"`
		OK       bool     `json:"ok"`
		Warnings []string `json:"warnings"`
	}{schema, c.File, true, []string{}}
	for _, w := range conf.Warnings {
		doc.Warnings = append(doc.Warnings, w.String())
	}
	for _, w := range slices.Concat(warnings, daemon.RuleWarnings(conf), hiddenWarnings(conf)) {
		a.Note("kith: warning: %s", w)
		doc.Warnings = append(doc.Warnings, w)
	}
	return a.Print(doc, func() *output.Table {
		t := new(output.Table)
		t.Cells(output.Cell{Text: c.File}, output.Cell{Text: "ok", Tone: output.Good})
		return t
	})
}

type configShowCmd struct {
	File   string `arg:"" help:"The configuration, or - for standard input."`
	Origin bool   `help:"Show the origin of each value: a line, a variable, a flag, the profile or the default."`
	settings
}

func (configShowCmd) Help() string {
	return `
Shows the values that a node would use. Each value comes from the first of these that sets it: --set, the
environment variable KITH_<KEY>, the file, and the default.

Example:

    kith config show a.json --origin
    kith config show a.json --set open.max_peers=10
    kith config show a.json --set profile=seed
`
}

type keyValue struct {
	Key    string          `json:"key"`
	Value  json.RawMessage `json:"value"`
	Origin string          `json:"origin"`
}

func (c *configShowCmd) Run(a *app) error {
	conf, err := c.load(a, c.File)
	if err != nil {
		return err
	}
	doc := struct {
		Schema int        `json:"schema"`
		Keys   []keyValue `json:"keys"`
	}{Schema: schema}
	for _, k := range configFormat.Keys() {
		if (k.Open && conf.Open == nil) || (!k.Open && k.Name != "admin" && !conf.InCluster()) {
			continue // the node is not in that network
		}
		value := json.RawMessage(cmp.Or(withoutSecrets(k.Name, conf.Text(k.Name)), "null"))
		doc.Keys = append(doc.Keys, keyValue{k.Name, value, originOf(conf, k.Name)})
	}
	return a.Print(doc, func() *output.Table {
		t := &output.Table{Columns: output.Columns("KEY", "VALUE", "ORIGIN")}
		t.Columns[2].Wide = !c.Origin
		for _, k := range doc.Keys {
			t.Row(k.Key, oneLine(k.Value), k.Origin)
		}
		return t
	})
}

// oneLine returns the text of a JSON value as written, unless it has several lines.
func oneLine(value json.RawMessage) string {
	var b bytes.Buffer
	if !bytes.ContainsAny(value, "\r\n") || json.Compact(&b, value) != nil {
		return string(value)
	}
	return b.String()
}

// originOf omits the line number for variables and flags, which have one line.
func originOf(c *cluster.Config, key string) string {
	origin := c.Origin(key)
	if strings.HasPrefix(origin, "$") || strings.HasPrefix(origin, "--") {
		return strings.TrimSuffix(origin, " line 1")
	}
	return origin
}

type configExplainCmd struct {
	Keys []string `arg:"" optional:"" name:"key" help:"The keys (default: all)."`
}

func (configExplainCmd) Help() string {
	return `
Describes configuration keys. Without an argument, it lists all of them. With the argument open, it lists the
keys for open networks, such as open.listen.

Example:

    kith config explain phi_threshold
    kith config explain open
    kith config explain -o json
`
}

type keyDoc struct {
	Key      string `json:"key"`
	Meaning  string `json:"meaning"`
	Rule     string `json:"rule"`
	Type     string `json:"type"`
	Unit     string `json:"unit,omitempty"`
	Required bool   `json:"required"`
	Default  string `json:"default,omitempty"`
	Fast     string `json:"default_fast,omitempty"`
	Zero     string `json:"zero,omitempty"`
	Empty    string `json:"empty,omitempty"`
	Null     string `json:"null"`
	Env      string `json:"env"`
}

func newKeyDoc(k *cluster.Key) keyDoc {
	return keyDoc{
		Key: k.Name, Meaning: k.Meaning, Rule: k.Rule(), Type: k.Type, Unit: k.Unit, Required: k.Required,
		Default: k.Default, Fast: k.Fast, Zero: k.Zero, Empty: k.Empty, Null: k.Null, Env: envName(k.Name),
	}
}

func (c *configExplainCmd) Run(a *app) error {
	doc := struct {
		Schema int      `json:"schema"`
		Keys   []keyDoc `json:"keys"`
	}{Schema: schema}
	for _, key := range c.Keys {
		if typeOf(key) == "" && key != "open" {
			return exit.Errorf(exit.NotFound, "kith config explain lists the keys", "config: no key %q", key)
		}
	}
	wholeSection := slices.Contains(c.Keys, "open")
	for _, k := range configFormat.Keys() {
		if len(c.Keys) == 0 || slices.Contains(c.Keys, k.Name) || (k.Open && wholeSection) {
			doc.Keys = append(doc.Keys, newKeyDoc(&k))
		}
	}
	return a.Print(doc, func() *output.Table {
		if len(c.Keys) == 0 || slices.Equal(c.Keys, []string{"open"}) {
			return keysTable(doc.Keys)
		}
		return keyDetails(doc.Keys)
	})
}

func keysTable(keys []keyDoc) *output.Table {
	t := &output.Table{Columns: output.Columns("KEY", "DEFAULT", "MEANING"), Spare: []string{"DEFAULT"}}
	for _, k := range keys {
		t.Row(k.Key, k.Default, k.Meaning)
	}
	return t
}

func keyDetails(keys []keyDoc) *output.Table {
	t := new(output.Table)
	for i, k := range keys {
		if i > 0 {
			t.Row("")
		}
		t.Field("key", k.Key)
		t.Field("meaning", k.Meaning)
		t.Field("type", k.Type)
		t.Field("rule", k.Rule)
		t.Field("unit", k.Unit)
		t.Field("default", cmp.Or(k.Default, "none: the key is required"))
		t.Field("with profile fast", k.Fast)
		t.Field("0 means", k.Zero)
		t.Field("empty means", k.Empty)
		t.Field("null means", k.Null)
		t.Field("environment", "$"+k.Env)
	}
	return t
}

type configSchemaCmd struct{}

func (configSchemaCmd) Help() string {
	return `
Prints a schema for editors and for programs that write configurations.

Example:

    kith config schema
`
}

func (configSchemaCmd) Run(a *app) error {
	if a.Format == output.YAML {
		return a.Print(json.RawMessage(configFormat.Schema()), nil)
	}
	_, err := a.stdout.Write(configFormat.Schema())
	return err
}
