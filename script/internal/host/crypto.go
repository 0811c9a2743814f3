package host

import (
	"encoding/json"
	"errors"

	"kith/script/internal/js"
	"kith/script/internal/webcrypto"
)

// crypto implements crypto(operation, parameters, done, ...inputs): see webcrypto.Run. With the function
// done it returns at once, and calls done with an error message or undefined, and the result.
func (v *VM) crypto(e *js.VM, args []js.Value) (js.Value, error) {
	p := new(webcrypto.Params)
	if err := json.Unmarshal([]byte(arg(args, 1).String()), p); err != nil {
		return js.Value{}, err
	}
	operation, done := arg(args, 0).String(), arg(args, 2)
	var in [][]byte
	for _, input := range args[min(3, len(args)):] {
		data, ok := input.Bytes()
		if !ok {
			return js.Value{}, errors.New("crypto: an input is not a buffer, or is detached")
		}
		in = append(in, data)
	}
	if !done.IsFunction() {
		out, err := webcrypto.Run(operation, p, in)
		if code := webcrypto.Code(err); code != "" {
			return js.Value{}, throw(e, err, "code", code)
		}
		if err != nil {
			return js.Value{}, err
		}
		return toScript(e, out)
	}
	v.background(done, func() (any, error) { return webcrypto.Run(operation, p, in) })
	return e.Undefined(), nil
}

// background runs work in a goroutine and then calls the function done of the script with the message
// of an error or undefined, and the result. The script limits how much it starts.
func (v *VM) background(done js.Value, work func() (any, error)) {
	hold, callback := v.Hold(), done.Keep()
	v.goroutines.Go(func() {
		out, err := work()
		hold.Finish(func(e *js.VM) {
			defer callback.Free()
			failed, result := e.Undefined(), e.Undefined()
			if err == nil {
				result, err = toScript(e, out)
			}
			if err != nil {
				failed = e.String(err.Error())
			}
			if _, err := callback.Call(failed, result); err != nil {
				v.Report(err)
			}
		})
	})
}

// toScript converts the result of a Go function: bytes, or anything that has a form in JSON.
func toScript(e *js.VM, out any) (js.Value, error) {
	if b, ok := out.([]byte); ok {
		return e.Bytes(b), nil
	}
	text, err := json.Marshal(out)
	if err != nil {
		return js.Value{}, err
	}
	return e.JSON(string(text))
}
