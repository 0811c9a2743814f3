package admin

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"syscall"

	"kith/cmd/kith/internal/exit"
)

type failure struct {
	Code    exit.Code `json:"code"`
	Message string    `json:"message"`
	Hint    string    `json:"hint,omitempty"`
	// Name and NotRun are Code and NotRun of a messageError. Nodes of earlier versions do not send them.
	Name   string `json:"name,omitempty"`
	NotRun bool   `json:"not_run,omitempty"`
}

type failureBody struct {
	Error failure `json:"error"`
}

// httpStatus is for people who use curl; the Client only reads the body.
var httpStatus = map[exit.Code]int{
	exit.Usage:    http.StatusBadRequest,
	exit.NotFound: http.StatusNotFound,
	exit.Refused:  http.StatusConflict,
	exit.Timeout:  http.StatusGatewayTimeout,
	exit.NoNode:   http.StatusServiceUnavailable,
}

func writeError(w http.ResponseWriter, err error) {
	f := failure{Code: exit.CodeOf(err), Message: err.Error(), Name: codeOf(err), NotRun: notRun(err)}
	if e, ok := errors.AsType[*exit.Error](err); ok {
		f.Hint = e.Hint
	}
	status := httpStatus[f.Code]
	if status == 0 {
		status = http.StatusInternalServerError
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(failureBody{f}) // fails only if the caller has disconnected
}

func readError(r *http.Response) error {
	var body failureBody
	err := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 1<<20)).Decode(&body)
	if err != nil || body.Error.Message == "" {
		return exit.Errorf(exit.Failed, "", "the node answered %s", r.Status)
	}
	f := body.Error
	return &exit.Error{Code: f.Code, Err: nodeError{f.Message, f.Name}, Hint: f.Hint}
}

// A nodeError is an error that the node has sent. errors.Is matches it with the cause that its code names.
type nodeError struct{ message, code string }

func (e nodeError) Error() string { return e.message }

func (e nodeError) Is(target error) bool {
	for _, c := range errorCodes {
		if c.code == e.code {
			return c.err == target
		}
	}
	return false
}

// Windows has other numbers than package syscall.
const (
	windowsRefused = syscall.Errno(10061)
	windowsReset   = syscall.Errno(10054)
)

func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
}

// isDisconnect reports whether the node has ended during a request.
func isDisconnect(err error) bool {
	ends := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE, windowsReset}
	return slices.ContainsFunc(ends, func(end error) bool { return errors.Is(err, end) })
}
