//go:build interop

package e2e

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
)

// tools is what all interop tests share.
type tools struct {
	binary string // the product
	python string // of a virtual environment that holds the published agent
	redis  string
	source string // directory of the Python files
}

// findTools builds the product and, unless an earlier run left it in the user's cache, the virtual environment.
func findTools(t testing.TB) tools {
	t.Helper()
	source, err := filepath.Abs("testdata/interop")
	if err != nil {
		t.Fatal(err)
	}
	redis, err := exec.LookPath("redis-server")
	if err != nil {
		t.Fatalf("install the redis-server of your distribution: %v", err)
	}
	python, err := virtualEnvironment(filepath.Join(source, "requirements.txt"))
	if err != nil {
		t.Fatal(err)
	}
	return tools{binary: buildBinary(t), python: python, redis: redis, source: source}
}

// virtualEnvironment returns the Python of an environment with the requirements in that file.
func virtualEnvironment(requirements string) (string, error) {
	content, err := os.ReadFile(requirements)
	if err != nil {
		return "", err
	}
	return usercache.Python(content)
}

// newCertificate makes an authority and a certificate of 127.0.0.1 that it signed. It sets r.caFile.
func (r *rig) newCertificate() (certFile, keyFile string) {
	r.t.Helper()
	now := time.Now()
	caKey, leafKey := r.newKey(), r.newKey()
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "interop authority"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
	caDER := r.sign(ca, ca, caKey, caKey)
	leaf := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "signalbox"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	// Only the parsed CA has its key identifier, without which Python refuses what it signs.
	leafDER := r.sign(leaf, testkit.Must(x509.ParseCertificate(caDER)), leafKey, caKey)
	keyDER, err := x509.MarshalPKCS8PrivateKey(leafKey)
	if err != nil {
		r.t.Fatal(err)
	}
	r.caFile = r.writePEM("ca.pem", "CERTIFICATE", caDER)
	return r.writePEM("cert.pem", "CERTIFICATE", leafDER), r.writePEM("key.pem", "PRIVATE KEY", keyDER)
}

func (r *rig) newKey() *ecdsa.PrivateKey {
	r.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		r.t.Fatal(err)
	}
	return key
}

func (r *rig) sign(subject, issuer *x509.Certificate, key, issuerKey *ecdsa.PrivateKey) []byte {
	r.t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, subject, issuer, &key.PublicKey, issuerKey)
	if err != nil {
		r.t.Fatal(err)
	}
	return der
}

func (r *rig) writePEM(name, kind string, der []byte) string {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return path
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// text is the value of a nullable field, or "".
func text(s *string) string { return *cmp.Or(s, new(string)) }
