package mtls

import (
	"log/slog"
	"reflect"
	"testing"

	"kith/cert"
)

func TestClone_CopiesEveryExportedField(t *testing.T) {
	original := &Transport{
		Credentials: new(cert.Snapshot), SeedName: "a", NoQUIC: true, NoTCP: true, Network: new(system), Logger: slog.Default(),
		DialTimeout: 1, TCPWait: 2, HandshakeTimeout: 3, PingEvery: 4, DeadAfter: 5, MaxMessage: 6, MaxWindow: 7, WebProxies: loopback, BBR: true,
	}
	want, got := reflect.ValueOf(original).Elem(), reflect.ValueOf(original.Clone()).Elem()
	for i := range want.NumField() {
		if f := want.Type().Field(i); f.IsExported() && (want.Field(i).IsZero() || !reflect.DeepEqual(got.Field(i).Interface(), want.Field(i).Interface())) {
			t.Errorf("field %s is not copied, or not set by this test", f.Name)
		}
	}
}
