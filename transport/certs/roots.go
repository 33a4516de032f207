package certs

import (
	"crypto/x509"
	"os"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// FallBackToPublicRoots has this process trust Mozilla's roots if the machine or image has none. Call it once.
//
// Importing x509roots/fallback does the same, but parses them all at every start, also where they will never be used.
func FallBackToPublicRoots() {
	if hasSystemRoots() {
		return
	}
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		cert, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			panic(err) // they are compiled in
		}
		pool.AddCertWithConstraint(cert, root.Constraint)
	}
	x509.SetFallbackRoots(pool)
}

// hasSystemRoots is true if Go will find roots in one of the usual places and use them.
func hasSystemRoots() bool {
	if os.Getenv("SSL_CERT_FILE") != "" || strings.Contains(os.Getenv("GODEBUG"), "x509usefallbackroots") {
		return false
	}
	for _, path := range []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"} {
		if f, err := os.Open(path); err == nil { // Go takes the first that it can read
			info, err := f.Stat()
			_ = f.Close()
			return err == nil && info.Mode().IsRegular() && info.Size() > 0
		}
	}
	return false
}
