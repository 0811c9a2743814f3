package cluster

import (
	"errors"

	"kith/mtls"
)

// newTransport returns the transport of a node with certificates. The caller sets its Credentials.
func (n *Node) newTransport() (*mtls.Transport, error) {
	if own, ok := n.Transport.(*mtls.Transport); ok {
		return own.Clone(), nil
	}
	proxy, err := mtls.HTTPProxy(n.HTTPProxy)
	if err != nil {
		return nil, err
	}
	return &mtls.Transport{SeedName: n.SeedName, DialTimeout: n.dialTimeout(), Logger: n.Logger, Network: proxy, NoQUIC: proxy != nil}, nil
}

var errProxyAndTransport = errors.New("cluster: start: HTTPProxy does not apply to a Transport; set its Network to the result of mtls.HTTPProxy")
