package nat

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// A upnpService is a UPnP service of a router.
type upnpService struct {
	name string   // its type, such as urn:schemas-upnp-org:service:WANIPConnection:1
	at   *url.URL // where it accepts requests
}

// readDescription returns the services in the description of a UPnP device. Their addresses get the
// host of the description, because some routers write an address there that they do not have, and
// because requests must not go to other hosts.
func readDescription(ctx context.Context, at *url.URL) (all []upnpService, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	_, body, err := exchangeHTTP(request)
	if err != nil {
		return nil, err
	}
	base, name := at, ""
	for element, text := range elements(body) {
		to, err := base.Parse(text)
		switch {
		case element == "servicetype":
			name = text
		case err != nil:
		case element == "urlbase": // comes before the services
			base = to
		case element == "controlurl":
			setHost(to, at.Hostname())
			all = append(all, upnpService{name, to})
		}
	}
	return all, nil
}

// call performs an action (UPnP Device Architecture, section 3.2). args are the names and values of
// its arguments in the order of the specification. It returns the values in the response, by their
// names in lower case. If the router rejects the action, the error is a upnpError.
func (s upnpService) call(ctx context.Context, action string, args ...string) (map[string]string, error) {
	b := new(bytes.Buffer)
	fmt.Fprintf(b, `<?xml version="1.0"?>`+"\r\n"+`<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" `+
		`s:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/"><s:Body><u:%s xmlns:u="%s">`, action, s.name)
	for i := 0; i < len(args); i += 2 {
		fmt.Fprintf(b, "<%s>%s</%[1]s>", args[i], args[i+1])
	}
	fmt.Fprintf(b, "</u:%s></s:Body></s:Envelope>\r\n", action)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.at.String(), b)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", `text/xml; charset="utf-8"`)
	request.Header["SOAPAction"] = []string{fmt.Sprintf(`"%s#%s"`, s.name, action)} // in this spelling
	status, body, err := exchangeHTTP(request)
	if err != nil {
		return nil, err
	}
	values := maps.Collect(elements(body))
	if code := values["errorcode"]; code != "" { // some routers send it with status 200
		n, _ := strconv.Atoi(code)
		return nil, upnpError(n)
	}
	if status != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d", status)
	}
	return values, nil
}

// A upnpError is the error code of a router.
type upnpError int

func (e upnpError) Error() string { return codeError(upnpErrors, int(e)).Error() }

// elements returns the elements of an XML document that contain text, with their names in lower
// case and without prefix.
//
// The document need not be valid XML. Some routers write the name of the device in an encoding that
// they declare, or that they do not; others write & as it is, omit an end tag or a namespace, or end
// with a zero byte. The elements that we need are in ASCII. If even the lenient decoder reports an
// error, the elements before it are used.
func elements(document []byte) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		d := xml.NewDecoder(bytes.NewReader(bytes.Map(printable, document)))
		d.Strict = false
		d.CharsetReader = func(_ string, text io.Reader) (io.Reader, error) { return text, nil }
		name := ""
		for {
			token, err := d.RawToken()
			if err != nil {
				return
			}
			switch t := token.(type) {
			case xml.StartElement:
				name = strings.ToLower(t.Name.Local)
			case xml.EndElement:
				name = ""
			case xml.CharData:
				if text := strings.TrimSpace(string(t)); text != "" && name != "" && !yield(name, text) {
					return
				}
			}
		}
	}
}

// printable replaces control characters, which XML does not allow.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

const maxBody = 256 << 10 // bytes that are read of an HTTP response

var errRedirect = errors.New("redirected to another host")

// exchangeHTTP returns the status code and the content of the response.
func exchangeHTTP(request *http.Request) (status int, body []byte, err error) {
	client := http.Client{
		Transport: &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxBody},
		CheckRedirect: func(next *http.Request, _ []*http.Request) error {
			if next.URL.Hostname() != request.URL.Hostname() {
				return errRedirect
			}
			return nil
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxBody))
	if len(body) > 0 {
		err = nil // the length in the header may be wrong
	}
	return response.StatusCode, body, err
}
