package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"signalbox/appliance/kit/filemode"
)

// Names in the data directory: Dir, and the files in it. CAFile and BundleFile are in the trust directory too.
const (
	Dir        = "tls"
	KeyFile    = "authority.key" // the authority's key and certificate
	CAFile     = "ca.pem"
	BundleFile = "bundle.pem"
	serverFile = "server.key" // the listener's key and certificate
)

const (
	day = 24 * time.Hour
	// authorityLife is long, because a new authority has to be carried to every client.
	authorityLife   = 20 * 365 * day
	authorityNotice = 180 * day
	certificateLife = 90 * day
	// backdate lets in clients whose clock is behind.
	backdate = time.Hour
)

// Place is where the own authority lives.
type Place struct {
	DataDir  string
	TrustDir string // for copies that all may read; "" is none
}

// Path is that of one of the files in Dir.
func (p Place) Path(name string) string { return filepath.Join(p.DataDir, Dir, name) }

// published are the directories with CAFile and BundleFile.
func (p Place) published() []string {
	if p.TrustDir == "" {
		return []string{p.Path("")}
	}
	return []string{p.Path(""), p.TrustDir}
}

// Authority is the server's own. Clients that trust it accept the certificates that the server signs for itself.
type Authority struct {
	pair *tls.Certificate
	Made bool // by the call that returned it
}

// PEM is the authority's certificate, which is no secret.
func (a *Authority) PEM() []byte { return encodeCertificate(a.pair.Leaf.Raw) }

// Fingerprint is the SHA-256 of the certificate, as browsers show it.
func (a *Authority) Fingerprint() string { return digest(a.pair.Leaf.Raw) }

// State asks for a new authority long before its end.
func (a *Authority) State(now time.Time) State {
	s := State{Source: SourceAuthority, Names: []string{a.pair.Leaf.Subject.CommonName}, Expires: a.pair.Leaf.NotAfter, Lifetime: lifetime(a.pair.Leaf)}
	if s.Expires.Sub(now) < authorityNotice {
		s.Trouble = "The server's built-in CA " + ends(s.Expires, now) +
			". Make a new one with `signalbox tls init --replace`, give it to every client, and restart."
	}
	return s
}

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

const bundleHead = "# Written by Signalbox: its own authority, then Mozilla's.\n"

// Bundle is an authority's certificate with the public roots, for SSL_CERT_FILE, which replaces all that a program trusts.
func Bundle(authority []byte) []byte {
	text := append([]byte(bundleHead), authority...)
	for root := range bundle.Roots() {
		if root.Constraint == nil { // a file cannot say that a root is trusted only in part
			text = append(text, encodeCertificate(root.Certificate)...)
		}
	}
	return text
}

const orReplace = "or create a new CA with `signalbox tls init --replace` and give it to every client"

// Read returns the authority and changes nothing: fs.ErrNotExist when there is none.
func (p Place) Read() (*Authority, error) {
	path := p.Path(KeyFile)
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if filemode.Exposed(path, info) {
		return nil, fmt.Errorf("%s: must not be readable by others: chmod 600 %s", path, path)
	}
	pair, err := readPair(path)
	if err == nil && !pair.Leaf.IsCA {
		err = fmt.Errorf("%s: its certificate is not a CA certificate", path)
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w; put the file back from a backup, %s", err, orReplace)
	}
	return &Authority{pair: pair}, nil
}

// Check returns the authority, or nil where Open would make one, and changes nothing. It refuses whatever would take an authority
// away from clients that may trust it. known says that the database remembers one.
func (p Place) Check(known bool) (*Authority, error) {
	a, err := p.Read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	lost := func(sign string) error {
		return fmt.Errorf("%s is missing, but %s; put the file back, %s", p.Path(KeyFile), sign, orReplace)
	}
	for _, dir := range p.published() {
		path := filepath.Join(dir, CAFile)
		switch text, err := os.ReadFile(path); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case a == nil:
			return nil, lost("clients may trust the CA in " + path)
		case !bytes.Equal(text, a.PEM()) && !p.isReplaced(text):
			return nil, fmt.Errorf("%s is not the CA of %s, and clients may trust it; put the right key back, or remove %s",
				path, p.Path(KeyFile), path)
		}
	}
	if a == nil && known {
		return nil, lost("this database was served under a CA that clients may trust")
	}
	return a, p.checkBundles()
}

func (p Place) checkBundles() error {
	for _, dir := range p.published() {
		path := filepath.Join(dir, BundleFile)
		if text, err := os.ReadFile(path); err == nil && !bytes.HasPrefix(text, []byte(bundleHead)) {
			return fmt.Errorf("%s was not written by Signalbox; move it away", path)
		}
	}
	return nil
}

// Open returns the authority, which it makes if there never was one, and brings its public files up to date.
func (p Place) Open(now time.Time, known bool) (*Authority, error) {
	a, err := p.Check(known)
	if err == nil && a == nil {
		if a, err = p.make(now, create); errors.Is(err, fs.ErrExist) { // another process was first
			a, err = p.Read()
		}
	}
	if err != nil {
		return nil, err
	}
	return a, p.publish(a)
}

// Replace makes a new authority. What there is of the former one is kept beside it.
func (p Place) Replace(now time.Time) (*Authority, error) {
	if err := p.checkBundles(); err != nil {
		return nil, err
	}
	if err := makeDir(p.Path(""), 0o700); err != nil {
		return nil, err
	}
	former := []string{p.Path(KeyFile)}
	for _, dir := range p.published() {
		former = append(former, filepath.Join(dir, CAFile))
	}
	for _, path := range former {
		text, err := os.ReadFile(path)
		if err == nil {
			err = replace(p.replaced(text, filepath.Ext(path)), text, private)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	a, err := p.make(now, func(path string, text []byte) error { return replace(path, text, private) })
	if err != nil {
		return nil, err
	}
	return a, p.publish(a)
}

// replaced is where a file of a former authority is kept. That a ca.pem is kept is also the permission to write over it.
func (p Place) replaced(content []byte, ext string) string {
	return p.Path("replaced-" + digest(content)[:16] + ext)
}

func (p Place) isReplaced(ca []byte) bool {
	_, err := os.Stat(p.replaced(ca, filepath.Ext(CAFile)))
	return err == nil
}

func (p Place) make(now time.Time, write func(path string, text []byte) error) (*Authority, error) {
	// Browsers take two authorities of one name for the same.
	pair, err := sign(nil, &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"Signalbox"}, CommonName: "Signalbox authority " + rand.Text()[:8]},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(authorityLife),
		BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
	if err != nil {
		return nil, err
	}
	text, err := encodePair(pair)
	if err == nil {
		err = makeDir(p.Path(""), 0o700)
	}
	if err != nil {
		return nil, err
	}
	return &Authority{pair: pair, Made: true}, write(p.Path(KeyFile), text)
}

// publish writes ca.pem last, so that whoever waits for it finds the bundle too.
func (p Place) publish(a *Authority) error {
	all := Bundle(a.PEM())
	for _, dir := range p.published() {
		err := makeDir(dir, 0o755)
		if err == nil {
			err = replace(filepath.Join(dir, BundleFile), all, public)
		}
		if err == nil {
			err = replace(filepath.Join(dir, CAFile), a.PEM(), public)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// issue makes a server's certificate for host names and addresses.
func (a *Authority) issue(names []string, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Signalbox server"},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(certificateLife),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return sign(a.pair, template)
}

// sign makes a key and its certificate; without an issuer it signs itself. Package x509 adds the serial number, and the key
// identifiers that strict verifiers such as Python 3.13 insist on.
func sign(issuer *tls.Certificate, template *x509.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
