package kithgrpc_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kith/kithgrpc"
	"kith/port"
)

// callTimes makes unary calls or opens streams, each with a timeout. Their results show in the provider's problems.
func (l *lab) callTimes(conn *grpc.ClientConn, method string, n int) {
	for range n {
		ctx, cancel := context.WithTimeout(l.Context(), time.Second)
		_ = conn.Invoke(ctx, method, new(text), new(text))
		cancel()
	}
}

// wantProblem checks the end of the title of a's only problem. An empty title means no problem.
func (l *lab) wantProblem(title string) {
	l.Helper()
	time.Sleep(15 * time.Second)
	got := l.Node("a").Problems()
	if len(got) != min(len(title), 1) || (title != "" && !strings.HasSuffix(got[0].Title, title)) {
		l.Errorf("the problems are %+v, want %q", got, title)
	}
}

func TestHealth_BothPathsAgree(t *testing.T) {
	broken, expected := fail(errors.New("no database")), fail(status.Error(codes.NotFound, "no such user"))
	subscription := func(ctx context.Context, _ string) (string, error) {
		<-ctx.Done()
		return "", errors.New("the subscriber has left")
	}
	for title, test := range map[string]struct {
		method  string
		handler handler
		want    string
	}{
		"failure":        {unaryMethod, broken, "fails all calls"},
		"expected error": {unaryMethod, expected, ""},
		"timeout":        {unaryMethod, hang, "does not answer in time"},
		"rejection":      {unaryMethod, fail(port.ErrBusy), "is overloaded"},
		"failed stream":  {streamMethod, broken, "fails all calls"},
		"subscription":   {streamMethod, subscription, ""},
	} {
		t.Run(title, func(t *testing.T) {
			onBothPaths(t, func(l *lab) {
				l.serve("a", test.handler)
				l.callTimes(l.dial(kithgrpc.Dialer{}), test.method, 6)
				l.wantProblem(test.want)
			}, "a")
		})
	}
}

func TestHealth_EndsWithTheRepair(t *testing.T) {
	onBothPaths(t, func(l *lab) {
		results := make(chan error, 5)
		for range cap(results) {
			results <- errors.New("no database")
		}
		close(results)
		l.serve("a", func(context.Context, string) (string, error) { return "", <-results })
		conn := l.dial(kithgrpc.Dialer{})
		l.callTimes(conn, unaryMethod, cap(results))
		l.wantProblem("fails all calls")
		l.expect(conn, codes.OK)
		l.wantProblem("")
	}, "a")
}
