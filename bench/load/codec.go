package load

import (
	"fmt"
	"reflect"
	"strings"
)

// The kinds of load for a Codec. The Work of the case is one of the [Shapes], and its Size is about that
// of the encoding.
const (
	Encode Kind = "encode"
	Decode Kind = "decode"
)

// A Codec is a System with an implementation of RLP.
type Codec interface {
	Marshal(v any) ([]byte, error)
	Unmarshal(b []byte, v any) error
}

// Shapes maps a name to a function that returns a pointer to a value of about that many bytes.
var Shapes = map[string]func(size int) any{
	"structs": func(size int) any { return list(size/530, func(int) Header { return *SampleHeader() }) },
	"hashes": func(size int) any {
		return list(size/33, func(i int) [32]byte { return [32]byte(noise(32, uint64(i))) })
	},
	"numbers": func(size int) any { return list(size/5, func(i int) uint64 { return 1<<24 + uint64(i) }) },
	"text":    func(size int) any { return new(strings.Repeat("x", size)) },
}

func list[T any](n int, item func(i int) T) *[]T {
	all := make([]T, max(1, n))
	for i := range all {
		all[i] = item(i)
	}
	return &all
}

// coding returns the operation of a case, after it has checked that the value survives both directions.
func coding(codec Codec, c Case) (func() error, error) {
	v := Shapes[c.Work](c.Size)
	t := reflect.TypeOf(v).Elem()
	b, err := codec.Marshal(v)
	if err != nil {
		return nil, err
	}
	again := reflect.New(t).Interface()
	if err := codec.Unmarshal(b, again); err != nil {
		return nil, err
	}
	if !reflect.DeepEqual(v, again) {
		return nil, fmt.Errorf("load: %s: the decoded value differs", c.Work)
	}
	if c.Kind == Decode {
		return func() error { return codec.Unmarshal(b, reflect.New(t).Interface()) }, nil
	}
	return func() error {
		_, err := codec.Marshal(v)
		return err
	}, nil
}
