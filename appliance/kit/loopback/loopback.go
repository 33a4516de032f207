// Package loopback recognises the hosts that can only be this machine.
package loopback

import (
	"net/netip"
	"net/url"
	"strings"
)

// Is reports whether a host, without port or brackets, is a loopback address or localhost in any case.
// Callers decide by it whether a secret may travel without TLS, so no other name counts: it could resolve to anything.
func Is(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback() || isLocalhost(host)
}

// Normalize writes localhost in lower case. An HTTP client that relies on Is must call it, because net/http sends
// requests for any other spelling through HTTP_PROXY, and so off this machine.
func Normalize(u *url.URL) {
	if isLocalhost(u.Hostname()) {
		u.Host = strings.ToLower(u.Host)
	}
}

// The length rules out "localhoſt", which Unicode case folding would accept.
func isLocalhost(host string) bool {
	return len(host) == len("localhost") && strings.EqualFold(host, "localhost")
}
