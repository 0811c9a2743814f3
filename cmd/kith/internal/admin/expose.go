package admin

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"kith/cmd/kith/internal/exit"
)

// An Exposed is a port of mode stream that the node connects with something on its machine.
type Exposed struct {
	Port uint16
	Name string
	// Address is that of a TCP service. If it is empty, the port offers the files in Folder, an absolute
	// path.
	Address string
	Folder  string
	Write   bool // callers may create and replace files in Folder
	// Allow are the names of the members that may use the port. Without names, the node's configuration
	// says it.
	Allow []string
}

// Expose exposes a port until ctx or the node ends. The error says which. It calls ready when members can
// use the port.
func (c *Client) Expose(ctx context.Context, e Exposed, ready func()) error {
	params := url.Values{
		"port": {strconv.Itoa(int(e.Port))}, "name": {e.Name}, "address": {e.Address},
		"folder": {e.Folder}, "write": {strconv.FormatBool(e.Write)}, "allow": e.Allow,
	}
	var err error
	for _, err = range Follow[struct{}](ctx, c, "POST", "expose", params) {
		if err == nil { // there is only one document
			ready()
		}
	}
	return err
}

func (s *Server) expose(w http.ResponseWriter, r *http.Request) error {
	to, err := targetParams(r)
	if err != nil {
		return err
	}
	q := r.URL.Query()
	e := Exposed{
		Port: to.Port, Name: q.Get("name"), Address: q.Get("address"), Folder: q.Get("folder"),
		Write: q.Get("write") == "true", Allow: q["allow"],
	}
	if (e.Address == "") == (e.Folder == "") {
		return exit.Errorf(exit.Usage, "", "the request needs an address or a folder")
	}
	stop, err := s.Backend.Expose(e)
	if err != nil {
		return err
	}
	defer stop()
	if startStream(w)(struct{}{}) == nil {
		<-r.Context().Done() // the program has ended or disconnected
	}
	return nil
}
