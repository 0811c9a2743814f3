package pki

import (
	"bytes"
	"context"
	"crypto/x509"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/cert"
	"kith/internal/slow"
	"kith/p2p"
)

// A listRig has members that exchange revocation lists over pipes.
type listRig struct {
	t   *testing.T
	dir cert.Dir
	ca  *cert.CA
	ctx context.Context
	wg  sync.WaitGroup
	log bytes.Buffer
}

func withListRig(t *testing.T, f func(r *listRig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		r := &listRig{t: t, dir: cert.Dir{Path: t.TempDir()}, ctx: ctx}
		var err error
		if r.ca, err = r.dir.CreateCA(cert.CAOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := r.dir.Issue(cert.NodeOptions{Name: "a"}); err != nil {
			t.Fatal(err)
		}
		f(r)
		stop()
		r.wg.Wait()
	})
}

func (r *listRig) member(name string) *Exchange {
	files := &cert.Files{CA: r.dir.CAPath(), Cert: r.dir.CertPath("a"), Key: r.dir.KeyPath("a"), Logger: slog.New(slog.DiscardHandler)}
	if err := files.Start(); err != nil {
		r.t.Fatal(err)
	}
	x := NewExchange(files, filepath.Join(r.dir.Path, name+".kept"), slog.New(slog.NewTextHandler(&r.log, nil)))
	x.Restore(r.ctx)
	r.wg.Go(func() {
		x.Loop(r.ctx)
		files.Close()
	})
	return x
}

// connect returns a pipe that ends when the test does.
func (r *listRig) connect(x, y *Exchange) {
	a := r.dial(x)
	r.wg.Go(func() { _ = y.run(y.log, a) })
}

func (r *listRig) dial(x *Exchange) *p2p.PipeEnd {
	a, b := p2p.MsgPipe()
	context.AfterFunc(r.ctx, func() { a.Close() })
	r.wg.Go(func() { _ = x.run(x.log, b) })
	return a
}

// list returns a list with many entries.
func (r *listRig) list(number int64, entries int) *x509.RevocationList {
	return r.listBy(r.ca, number, entries)
}

func (r *listRig) listBy(ca *cert.CA, number int64, entries int) *x509.RevocationList {
	old := &x509.RevocationList{Number: big.NewInt(number), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for i := range entries {
		old.RevokedCertificateEntries = append(old.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(int64(i + 1)), RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(nil, old, ca.Cert, ca.Key)
	if err != nil {
		r.t.Fatal(err)
	}
	list, err := x509.ParseRevocationList(der)
	if err != nil {
		r.t.Fatal(err)
	}
	return list
}

func (r *listRig) number(x *Exchange) int64 {
	if list := x.files.Current().Trust.List(r.ca.Cert); list != nil {
		return list.Number.Int64()
	}
	return 0
}

// One new list reaches all members through others, and survives a restart.
func TestRevocationLists_AreForwarded(t *testing.T) {
	slow.Test(t)
	withListRig(t, func(r *listRig) {
		var all []*Exchange
		for i := range 10 {
			all = append(all, r.member(string(rune('a'+i))))
			if i > 0 {
				r.connect(all[i-1], all[i])
			}
		}
		if err := all[0].files.AddLists(r.ctx, r.list(7, 10_000)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i, x := range all {
			if n := r.number(x); n != 7 {
				t.Errorf("member %d has list %d, want 7", i, n)
			}
		}
		late := r.member("late")
		r.connect(all[5], late)
		time.Sleep(time.Second)
		if n := r.number(late); n != 7 {
			t.Errorf("a later member has list %d, want 7", n)
		}
		if again := r.member("late"); r.number(again) != 7 {
			t.Errorf("after a restart a member has list %d, want 7", r.number(again))
		}
		if r.log.Len() > 0 {
			t.Errorf("unexpected log:\n%s", &r.log)
		}
	})
}

func TestRevocationLists_InvalidAnswer(t *testing.T) {
	withListRig(t, func(r *listRig) {
		good := r.list(7, 1)
		other, err := cert.CreateCA(cert.CAOptions{})
		if err != nil {
			t.Fatal(err)
		}
		forged := r.listBy(other, 1000, 1)
		for _, c := range []struct {
			name  string
			parts [][]byte
			want  string // in the log
		}{
			{"garbage", [][]byte{[]byte("garbage"), nil}, "malformed"},
			{"another authority", [][]byte{forged.Raw, nil}, "unknown authority"},
			{"older than offered", [][]byte{good.Raw, nil}, "number 7, offered as 1000"},
			{"not requested", [][]byte{nil, good.Raw}, "not requested"},
			{"too long", [][]byte{make([]byte, maxList+1)}, "more than"},
			{"no answer", nil, ""},
		} {
			r.log.Reset()
			x := r.member(c.name)
			id := identify(r.ca.Cert)
			liar := r.dial(x)
			r.wg.Go(func() {
				for {
					m, err := liar.ReadMsg()
					if err != nil {
						return
					}
					if m.Code == codeRequest {
						for _, part := range c.parts {
							_ = liar.WriteMsg(p2p.Msg{Code: codePart, Payload: part})
						}
					}
				}
			})
			_ = liar.WriteMsg(p2p.Msg{Code: codeOffer, Payload: append(append(id[:], 2), 1000>>8, 1000&0xff)})
			time.Sleep(time.Millisecond)

			// Another member can still send the right list.
			honest := r.member(c.name + " honest")
			if err := honest.files.AddLists(r.ctx, good); err != nil {
				t.Fatal(err)
			}
			r.connect(x, honest)
			time.Sleep(requestInterval + time.Second)
			if n := r.number(x); n != 7 {
				t.Errorf("%s: the member has list %d, want 7", c.name, n)
			}
			synctest.Wait()
			if got := r.log.String(); c.want == "" && got != "" || !strings.Contains(got, c.want) || strings.Count(got, "\n") > 1 {
				t.Errorf("%s: log %q, want one line with %q", c.name, got, c.want)
			}
		}
	})
}

func TestRevocationLists_AreSentOnce(t *testing.T) {
	withListRig(t, func(r *listRig) {
		x := r.member("x")
		if err := x.files.AddLists(r.ctx, r.list(1, 1)); err != nil {
			t.Fatal(err)
		}
		peer := r.dial(x)
		id := identify(r.ca.Cert)
		parts := 0
		for ends := 0; ends < 3; {
			m, err := peer.ReadMsg()
			if err != nil {
				t.Fatal(err)
			}
			if m.Code == codePart && len(m.Payload) > 0 {
				parts++
				continue
			}
			if m.Code == codePart {
				ends++
			}
			_ = peer.WriteMsg(p2p.Msg{Code: codeRequest, Payload: id[:]})
		}
		if parts != 1 {
			t.Errorf("three requests returned the list %d times, want once", parts)
		}
	})
}

// A list that cannot be written is used all the same.
func TestRevocationLists_ReadOnlyDirectory(t *testing.T) {
	withListRig(t, func(r *listRig) {
		x := r.member("missing/directory")
		if err := x.files.AddLists(r.ctx, r.list(1, 1)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		synctest.Wait()
		if r.number(x) != 1 || strings.Count(r.log.String(), "cannot keep the revocation list") != 1 {
			t.Errorf("list %d, log %q; want list 1 and one warning", r.number(x), &r.log)
		}
	})
}

func TestRevocationLists_DamagedFile(t *testing.T) {
	withListRig(t, func(r *listRig) {
		if err := os.WriteFile(filepath.Join(r.dir.Path, "x.kept"), []byte("garbage"), 0o600); err != nil {
			t.Fatal(err)
		}
		r.member("x")
		synctest.Wait()
		if !strings.Contains(r.log.String(), "cannot read the revocation lists of the last run") {
			t.Errorf("log %q, want a warning", &r.log)
		}
	})
}

func FuzzParseOffers(f *testing.F) {
	f.Add([]byte{})
	f.Add(append(make([]byte, 32), 1, 7))
	f.Fuzz(func(t *testing.T, b []byte) {
		offers, err := parseOffers(b)
		if err == nil && len(offers) > len(b)/33 {
			t.Errorf("%d offers in %d bytes", len(offers), len(b))
		}
		for _, number := range offers {
			if number.Sign() < 0 || number.BitLen() > 8*maxNumber {
				t.Errorf("number %v", number)
			}
		}
	})
}
