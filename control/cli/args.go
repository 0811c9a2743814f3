package cli

import (
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/alecthomas/kong"
)

// exactArguments makes kong keep the bytes of arguments. Its own decoders replace what is not UTF-8 with
// U+FFFD, which turns the name of a file into that of another one.
func exactArguments() kong.Option {
	text := kong.MapperFunc(decodeText)
	lists := kong.NewRegistry().RegisterDefaults().RegisterKind(reflect.String, text)
	list := kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		isSplit := ctx.Value.Flag != nil && ctx.Value.Tag.Sep != -1 // kong splits by characters, not bytes
		if value, ok := ctx.Scan.Peek().Value.(string); ok && isSplit && !utf8.ValidString(value) {
			return fmt.Errorf("%q is not valid UTF-8", value)
		}
		return lists.ForValue(target).Decode(ctx, target)
	})
	return kong.OptionFunc(func(k *kong.Kong) error {
		if err := kong.KindMapper(reflect.String, text).Apply(k); err != nil {
			return err
		}
		return kong.KindMapper(reflect.Slice, list).Apply(k)
	})
}

func decodeText(ctx *kong.DecodeContext, target reflect.Value) error {
	token, err := ctx.Scan.PopValue("string")
	if err != nil {
		return err
	}
	target.SetString(token.String())
	return checkPath(ctx.Value, token.String())
}
