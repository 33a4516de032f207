package shape

import (
	"net"
	"net/url"
	"slices"
	"strings"
)

// Certificate is one that the main listener serves, or the own authority's.
type Certificate struct {
	Source    string   `json:"source" doc:"files, internal, acme or authority"`
	Names     []string `json:"names" limit:"nullable"`
	ExpiresAt *Time    `json:"expires_at" doc:"null until a certificate is issued"`
	Trouble   string   `json:"trouble,omitempty" doc:"Why it needs attention"`
}

// Authority is the server's own, which clients have to be given.
type Authority struct {
	PEM      string   `json:"pem"`
	SHA256   string   `json:"sha256"`
	Names    []string `json:"names" doc:"The names that it certifies"`
	URL      string   `json:"url" doc:"Of the server, by one of them"`
	TrustDir string   `json:"trust_dir,omitempty"`
}

// Serves reports whether a client of this URL gets a certificate of the authority, which may be nil.
func (a *Authority) Serves(address string) bool {
	u, err := url.Parse(address)
	if a == nil || err != nil || u.Scheme != "https" {
		return false
	}
	host := strings.ToLower(u.Hostname())
	_, parent, _ := strings.Cut(host, ".")
	return net.ParseIP(host) != nil || slices.Contains(a.Names, host) || slices.Contains(a.Names, "*."+parent)
}
