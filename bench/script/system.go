package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"kith/bench/load"
	"kith/bench/systems"
	"kith/port"
	"kith/script"
)

const (
	goName    = "kith go"
	jsName    = "kith js"
	plainName = "kith js plain"
)

//go:embed handler.js
var handlerText []byte

type language interface {
	// handler starts the handler called echo, plain or grow.
	handler(name string) (handler, error)
}

type handler interface {
	port.Handler
	io.Closer
}

type system struct {
	name string
	in   language
}

// named returns a system, which may write files to dir.
func named(name, dir string) (system, error) {
	switch name {
	case goName:
		return system{name, golang{}}, nil
	case jsName, plainName:
		file := filepath.Join(dir, "handler.js")
		if err := os.WriteFile(file, handlerText, 0o600); err != nil {
			return system{}, err
		}
		return system{name, javascript{file}}, nil
	}
	return system{}, fmt.Errorf("unknown system %q", name)
}

func (s system) Name() string { return s.name }

// Does measures the plain handler only with requests.
func (s system) Does(c load.Case) bool { return s.name != plainName || c.Kind == load.Echo }

type server struct {
	load.Server
	echo handler
}

func (s *server) Close() error { return errors.Join(s.Server.Close(), s.echo.Close()) }

func (s system) Serve(id *load.Identity) (load.Server, error) {
	name := "echo"
	if s.name == plainName {
		name = "plain"
	}
	h, err := s.in.handler(name)
	if err != nil {
		return nil, err
	}
	srv, err := systems.Kith{Echo: h}.Serve(id)
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return &server{srv, h}, nil
}

func (s system) Dial(ctx context.Context, id *load.Identity, addr string) (load.Client, error) {
	return systems.Kith{}.Dial(ctx, id, addr)
}

// maker calls a handler that starts a VM.
type maker struct{ handler }

func (s system) Maker() (load.Maker, error) {
	h, err := s.in.handler("grow")
	if err != nil {
		return nil, err
	}
	return maker{h}, nil
}

func (m maker) Make(ctx context.Context) error {
	_, err := m.Handle(ctx, &port.Message{Port: 1, Mode: port.Request})
	return err
}

type javascript struct{ file string }

func (j javascript) handler(name string) (handler, error) {
	h := &script.Handler{File: j.file, Export: name, Stderr: os.Stderr, Logger: slog.New(slog.DiscardHandler)}
	if err := h.Start(); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

type golang struct{}

type open struct{ port.HandlerFunc }

func (open) Close() error { return nil }

func (golang) handler(name string) (handler, error) {
	if name != "echo" {
		return nil, load.ErrUnsupported
	}
	return open{systems.Echo}, nil
}
