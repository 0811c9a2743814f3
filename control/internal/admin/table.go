package admin

import (
	"cmp"
	"context"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/url"
	"reflect"
	"time"

	"kith/control/internal/exit"
)

// An Operation is a row of the table from which both transports dispatch: HTTP at /v1/NAME with the arguments
// in the query, and frames as {"do": "NAME"} with the arguments in the same object.
type Operation struct {
	Name   string
	Method string // of HTTP: GET, or POST if it acts
	Func   Func
	Doc    string // describes the result in docs/reference/LOCAL.md
	// InOrder makes later frames of the program wait for the operation, which therefore must not block.
	InOrder bool
	// Paced makes a Stream over frames wait for the acks of the program. Its first item is nil, and the
	// others are documents or of type *frames.PublicationBody, which the Stream may reuse for the next one.
	Paced bool
	// FrameDefaults is a JSON object with arguments whose defaults differ from those over HTTP.
	FrameDefaults string
}

// A Func is the function of an Operation.
type Func struct {
	Args reflect.Type // a struct whose json tags name the arguments
	// Call takes the result of NewArgs.
	Call func(ctx context.Context, args any) (any, error)

	CallsService bool // see BindCall; only such an operation takes a header
	Flushes      bool // see BindFlush
}

// Bind returns the Func for f, whose result is a document or a Stream.
func Bind[A, R any](f func(context.Context, A) (R, error)) Func {
	return Func{Args: reflect.TypeFor[A](), Call: func(ctx context.Context, args any) (any, error) { return f(ctx, *args.(*A)) }}
}

// BindCall is Bind for an operation that calls a service. Its documents may contain replies, which may be too large for a
// frame. If the result is a Stream, it ends by itself: in frames, each of its documents is an event, and the result
// follows them. A must have the fields Service and Timeout.
func BindCall[A, R any](f func(context.Context, A) (R, error)) Func {
	bound := Bind(f)
	bound.CallsService = true
	return bound
}

// BindFlush is Bind for the operation that waits for publications. In frames, it covers those that the program has
// posted, on any topic. A must have the field Timeout.
func BindFlush[A, R any](f func(context.Context, A) (R, error)) Func {
	bound := Bind(f)
	bound.Flushes = true
	return bound
}

// FlushTimeout applies to the operation flush without a timeout.
const FlushTimeout = 30 * time.Second

// NewArgs returns a pointer to the zero arguments.
func (f Func) NewArgs() any { return reflect.New(f.Args).Interface() }

// A Stream is the result of an operation that stays open until its context is cancelled. The first document
// is nil if there is nothing to report yet.
type Stream iter.Seq[any]

// decodeQuery sets the fields of the struct that args points to. Embedded structs are not supported.
func decodeQuery(query url.Values, args any) error {
	for field, value := range reflect.ValueOf(args).Elem().Fields() {
		name := field.Tag.Get("json")
		if name == "" || name == "-" || !query.Has(name) {
			continue
		}
		if err := decodeText(query.Get(name), value.Addr().Interface()); err != nil {
			return exit.Errorf(exit.Usage, "", "%s %q: %w", name, query.Get(name), err)
		}
	}
	return nil
}

func decodeText(text string, field any) (err error) {
	switch field := field.(type) {
	case encoding.TextUnmarshaler:
		err = field.UnmarshalText([]byte(text))
	case *string:
		*field = text
	case *bool:
		*field = text != "" && text != "0" && text != "false"
	case *[]byte:
		*field, err = base64.StdEncoding.DecodeString(text)
	default:
		err = json.Unmarshal([]byte(text), field)
	}
	return err
}

// A Timeout is an argument: a number of milliseconds in a frame, and a duration such as 5s in a query. It is 0
// if it is missing.
type Timeout time.Duration

// DefaultTimeout applies to operations without a shorter default.
const DefaultTimeout = time.Hour

// Context applies the timeout to ctx.
func (t Timeout) Context(ctx context.Context, missing time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(time.Duration(t), missing))
}

// UnmarshalJSON limits the timeout to that of a Request frame, 49 days, so that it cannot overflow.
func (t *Timeout) UnmarshalJSON(text []byte) error {
	var ms float64
	if json.Unmarshal(text, &ms) != nil || ms < 0 {
		return fmt.Errorf("timeout %s: must be a number of milliseconds", text)
	}
	*t = Timeout(min(ms, math.MaxUint32) * float64(time.Millisecond))
	return nil
}

func (t *Timeout) UnmarshalText(text []byte) error {
	d, err := time.ParseDuration(string(text))
	if len(text) > 0 && (err != nil || d <= 0) {
		return errors.New("must be a duration such as 5s")
	}
	*t = Timeout(d)
	return nil
}
