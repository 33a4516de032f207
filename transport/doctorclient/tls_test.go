package doctorclient

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/server"
)

const day = 24 * time.Hour

// issue signs a certificate with the parent's key, or its own, and returns it with the chain up to the root.
func issue(t *testing.T, c x509.Certificate, parent *tls.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if parent == nil {
		parent = &tls.Certificate{Leaf: &c, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &c, parent.Leaf, key.Public(), parent.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	leaf, _ := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: append([][]byte{der}, parent.Certificate...), PrivateKey: key, Leaf: leaf}
}

// authority is a root and an intermediate, as public authorities have them.
type authority struct {
	roots        *x509.CertPool
	intermediate *tls.Certificate
	now          time.Time
}

func newAuthority(t *testing.T, now time.Time) authority {
	named := func(name string) x509.Certificate {
		return x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, NotBefore: now.Add(-400 * day), NotAfter: now.Add(400 * day)}
	}
	root := issue(t, named("Root"), nil)
	root.Certificate = nil // servers do not send it
	a := authority{x509.NewCertPool(), issue(t, named("Intermediate"), root), now}
	a.roots.AddCert(root.Leaf)
	return a
}

// leaf lives for 90 days, of which so many are left.
func (a authority) leaf(t *testing.T, ip string, left time.Duration) *tls.Certificate {
	return issue(t, x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}, NotBefore: a.now.Add(left - 90*day), NotAfter: a.now.Add(left),
		IssuingCertificateURL: []string{"http://ca.invalid/intermediate"}}, a.intermediate)
}

func alone(c *tls.Certificate) *tls.Certificate {
	c.Certificate = c.Certificate[:1]
	return c
}

func TestEachSinOfACertificateHasItsSentence(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a := newAuthority(t, r.Now())
	for _, c := range []struct {
		served *tls.Certificate
		want   []string
	}{
		{a.leaf(t, "127.0.0.1", 60*day), nil},
		{alone(a.leaf(t, "127.0.0.1", 60*day)), []string{"problem tls: The certificate comes without its intermediate; browsers forgive that, agents do not. Use fullchain.pem."}},
		{a.leaf(t, "127.0.0.1", 5*day), []string{"warning tls: The certificate expires in 5 days."}},
		{a.leaf(t, "127.0.0.1", -day), []string{"problem tls: The certificate expired on", "Renew it."}},
		{a.leaf(t, "127.0.0.1", 91*day), []string{"problem tls: The certificate is not valid before", "NTP"}},
		{a.leaf(t, "192.0.2.1", 60*day), []string{"problem tls: The certificate is for 192.0.2.1, not for 127.0.0.1."}},
		{newAuthority(t, r.Now()).leaf(t, "127.0.0.1", 60*day), []string{`problem tls: The certificate is signed by "CN=Root", which is not trusted here.`, "SSL_CERT_FILE"}},
	} {
		p := r.proxy()
		if len(c.want) > 0 && strings.HasPrefix(c.want[0], "problem") {
			p.before = func(http.ResponseWriter, *http.Request) bool { t.Error("the token was sent"); return true }
		}
		front := httptest.NewUnstartedServer(p)
		front.TLS, front.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{*c.served}}, log.New(io.Discard, "", 0)
		front.StartTLS()
		o := r.at(front.URL)
		o.Roots = a.roots
		want(t, findings(t, o), c.want...)
		front.Close()
	}
	o := r.through(r.proxy())
	o.URL.Scheme, o.Roots = "https", a.roots
	want(t, findings(t, o), "problem tls", "speaks plain http")
}

// The server's machine need not trust the authority. What it says is the same whether or not the server runs.
func TestAServerJudgesItsOwnCertificate(t *testing.T) {
	t.Parallel()
	a, dir := newAuthority(t, time.Now()), t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	save := func(c *tls.Certificate) {
		var chain []byte
		for _, der := range c.Certificate {
			chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
		der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
		if err := errors.Join(err, os.WriteFile(cert, chain, 0o600), os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	save(a.leaf(t, "127.0.0.1", 60*day))
	r := newRig(t, func(c *config.Config) {
		c.Server.TLSCertFile, c.Server.TLSKeyFile, c.Server.PublicURL, c.Server.TrustedProxies = cert, key, "https://127.0.0.1", nil
	})
	for _, c := range []struct {
		served *tls.Certificate
		want   string
	}{
		{a.leaf(t, "127.0.0.1", 60*day+time.Hour), "ok The certificate for 127.0.0.1 has 60 days left."},
		{alone(a.leaf(t, "127.0.0.1", 60*day)), "warning The certificate comes without its intermediate"},
		{a.leaf(t, "192.0.2.1", 60*day), "problem The certificate is for 192.0.2.1, not for 127.0.0.1."},
		{a.leaf(t, "127.0.0.1", -day), "problem The certificate expired"},
	} {
		save(c.served)
		if _, err := r.Appliance().Reload(r.Config); err != nil {
			t.Fatal(err)
		}
		var running doctor.Report
		r.Do("GET", "/doctor/machine", nil, http.StatusOK, &running)
		for _, report := range []doctor.Report{running, server.LookAtMachine(t.Context(), r.Config, r.Now()).Judge()} {
			got := ""
			for _, result := range report {
				if result.Check == doctor.TLS {
					got += fmt.Sprint(result.Level, " ", result.Found)
				}
			}
			want(t, got, c.want)
		}
	}
}
