package cli

import (
	"io"

	"kith/script"
)

type typesCmd struct{}

func (typesCmd) Help() string {
	return `
Prints the TypeScript declarations of everything that a script can use. The flag -o has no effect.

Example:

    kith types > kith.d.ts
`
}

func (typesCmd) Run(a *app) error {
	_, err := io.WriteString(a.stdout, script.Types)
	return err
}
