package backend

import (
	"context"
	"crypto/x509"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
)

type ledgerArgs struct {
	CA    []byte   `json:"ca"`
	Names []string `json:"names"`
}

func (o operations) ledger(_ context.Context, a ledgerArgs) (admin.Ledger, error) {
	doc := admin.Ledger{Schema: admin.Schema, Lists: [][]byte{}, Certificates: [][]byte{}}
	ca, err := x509.ParseCertificate(a.CA)
	if err != nil {
		return doc, exit.Errorf(exit.Usage, "", "ca must be a certificate in DER and base64: %w", err)
	}
	if o.cluster == nil {
		return doc, nil
	}
	known := cluster.LedgerOf(o.cluster.node, ca, a.Names...)
	for _, list := range known.Lists {
		doc.Lists = append(doc.Lists, list.Raw)
	}
	for _, c := range known.Certs {
		doc.Certificates = append(doc.Certificates, c.Raw)
	}
	return doc, nil
}
