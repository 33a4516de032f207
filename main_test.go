package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"signalbox/appliance/appliancetest/needs"
)

// Every TLS client without an authority of its own verifies against the default pool. A process loads that pool once, so
// the test runs itself again in one that finds no certificates on the machine.
func TestPublicAuthoritiesAreTrustedWithoutSystemCertificates(t *testing.T) {
	needs.Linux(t)
	if os.Getenv("SSL_CERT_FILE") != os.DevNull {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	system, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	trusted := 0
	for root := range bundle.Roots() { // only data: importing bundle installs nothing
		cert, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			t.Fatal(err)
		}
		for _, pool := range []*x509.CertPool{nil, system} {
			if _, err := cert.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: cert.NotBefore}); err != nil {
				t.Fatalf("%s: %v", cert.Subject, err)
			}
		}
		trusted++
	}
	if trusted < 50 {
		t.Errorf("only %d authorities are trusted", trusted)
	}
}
