package cli

import (
	"bytes"
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"regexp"
	"strings"

	"kith/cluster"
	"kith/control"
	"kith/control/daemon"
	"kith/port"
)

// embedded is a Go program whose ports admit only the member admin: embedded attach|run CONFIG
func embedded() {
	ctx, _, stop := untilInterrupted()
	defer stop()
	data, err := os.ReadFile(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	conf, err := cluster.FromJSON(data)
	if err != nil {
		log.Fatal(err)
	}
	start := daemon.Run
	if os.Args[1] == "attach" {
		start = runAttached
	}
	err = start(ctx, conf, func(n *cluster.Node) error {
		n.SetAllow(0, []string{"admin"})
		return n.Handle(8080, "upper", port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			return bytes.ToUpper(m.Data), nil
		}))
	})
	if err != nil {
		log.Fatal(err)
	}
}

func runAttached(ctx context.Context, conf *cluster.Config, setup func(*cluster.Node) error) error {
	n := conf.Node()
	if err := errors.Join(setup(n), n.Start()); err != nil {
		return err
	}
	defer n.Close()
	socket := &control.Server{Node: n, Socket: "app.sock", Withhold: []string{"share/database.txt"}}
	if err := socket.Start(); err != nil {
		return err
	}
	<-ctx.Done()
	return socket.Close()
}

// httpGet prints the document at a path of the dashboard whose address is in a file: http-get FILE PATH
func httpGet() {
	text, err := os.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	base, token, _ := strings.Cut(regexp.MustCompile(`http://\S+`).FindString(string(text)), "#token=")
	request, err := http.NewRequest("GET", base+os.Args[2], nil)
	if err != nil {
		log.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err == nil {
		err = response.Write(os.Stdout)
	}
	if err != nil {
		log.Fatal(err)
	}
}
