package certs

import (
	"crypto/x509"
	"encoding/pem"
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

// hasSystemRoots is true if Go will find roots in one of the usual places, and use them.
func hasSystemRoots() bool {
	if strings.Contains(os.Getenv("GODEBUG"), "x509usefallbackroots") {
		return false
	}
	paths := []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"}
	if path := os.Getenv("SSL_CERT_FILE"); path != "" {
		paths = []string{path}
	}
	for _, path := range paths {
		if f, err := os.Open(path); err == nil { // Go takes the first that it can read
			defer f.Close()
			start := make([]byte, 16<<10)
			n, _ := f.ReadAt(start, 0) // takes nothing out of a pipe
			return x509.NewCertPool().AppendCertsFromPEM(firstBlock(start[:n]))
		}
	}
	return false
}

func firstBlock(text []byte) []byte {
	_, rest := pem.Decode(text)
	return text[:len(text)-len(rest)]
}
