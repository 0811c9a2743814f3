package cli

import (
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

func newParser(c *cli, options ...kong.Option) (*kong.Kong, error) {
	return kong.New(c, append(options,
		kong.Name("kith"),
		kong.Description(description),
		helpOptions,
		kong.Help(printHelp),
		commandGroups,
		kong.ValueFormatter(describeValue),
		exactArguments(),
	)...)
}

// newParserFor returns a parser that knows only the command of these arguments, because the model of all commands
// takes a third of the time of a short one. It knows all commands if they may be listed or suggested.
func newParserFor(c *cli, args []string) (*kong.Kong, error) {
	name := afterGlobalFlags(args)
	var others []string
	found := false
	for field := range reflect.TypeFor[cli]().Fields() {
		switch _, isCommand := field.Tag.Lookup("cmd"); {
		case !isCommand:
		case strings.ToLower(field.Name) == name:
			found = true
		default:
			others = append(others, field.Name)
		}
	}
	if !found || name == "help" {
		return newParser(c)
	}
	return newParser(c, kong.IgnoreFields(`^cli\.(?:`+strings.Join(others, "|")+`)$`))
}

// afterGlobalFlags returns the first argument that is neither a global flag nor its value, or "".
func afterGlobalFlags(args []string) string {
	for i := 0; i < len(args); i++ {
		switch flag, _, hasValue := strings.Cut(args[i], "="); {
		case !slices.Contains([]string{"--node", "--output", "-o"}, flag):
			return args[i]
		case !hasValue:
			i++
		}
	}
	return ""
}
