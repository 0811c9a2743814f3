package node

import (
	"errors"
	"net/url"
	"strings"

	"kith/internal/hosttext"
	"kith/internal/wss"
)

// CleanAddress returns the address that is meant by a text that a person has typed or copied: "host:port", or the URL
// wss://HOST[:PORT][/PATH] of a node behind a web server, without the port 443. Errors name the cause and wrap ErrBadNode.
func CleanAddress(address string) (string, error) {
	text := hosttext.Plain(address)
	if !wss.Resembles(text) {
		return hosttext.Clean(address)
	}
	cleaned, err := cleanURL(text)
	if err != nil {
		return "", &hosttext.Error{What: "address", Text: withoutSecrets(text), Cause: err}
	}
	return cleaned, nil
}

func cleanURL(text string) (string, error) {
	if !wss.IsURL(text) {
		return "", errors.New("write host:port, or wss://HOST/PATH for a node behind a web server")
	}
	hostport, path, err := wss.Split(text)
	if err != nil {
		return "", err
	}
	hostport, err = hosttext.Clean(hostport)
	if e, ok := errors.AsType[*hosttext.Error](err); ok {
		return "", e.Cause
	}
	text = wss.Join(hostport, path)
	_, _, err = wss.Split(text) // a name may be longer in ASCII
	return text, err
}

// withoutSecrets removes the user and the query of a URL.
func withoutSecrets(text string) string {
	if _, rest, found := strings.CutLast(text, "@"); found {
		text = "…@" + rest
	}
	text, _, _ = strings.Cut(text, "?")
	return text
}

// webHosts returns the URLs in the query of an enode URL.
func webHosts(query string) (hosts []string, err error) {
	for part := range strings.SplitSeq(query, "&") {
		text, ok := strings.CutPrefix(part, "web=")
		if !ok {
			continue
		}
		if decoded, err := url.QueryUnescape(text); err == nil && !wss.IsURL(text) { // as libraries for URLs write it
			text = decoded
		}
		if !wss.IsURL(text) {
			return nil, errors.New("write web=wss://HOST[:PORT][/PATH]")
		}
		host, err := cleanURL(text)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}
