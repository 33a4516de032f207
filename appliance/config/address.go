package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"signalbox/appliance/kit/loopback"
)

// maxPrefixLen is the longest allowlist entry in characters (agents I.3).
const maxPrefixLen = 64

// Prefixes is a list of canonical address ranges: masked, without zones, IPv4-mapped IPv6 written as IPv4.
type Prefixes []netip.Prefix

// ParsePrefix reads a CIDR or a bare address (one host) and returns its canonical form.
func ParsePrefix(text string) (netip.Prefix, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return netip.Prefix{}, errors.New("must not be empty")
	}
	if len(text) > maxPrefixLen {
		return netip.Prefix{}, fmt.Errorf("is longer than %d characters", maxPrefixLen)
	}
	if strings.Contains(text, "%") {
		return netip.Prefix{}, fmt.Errorf("%q has a zone id, which an address range cannot have", text)
	}
	addrText, bitsText, isRange := strings.Cut(text, "/")
	addr, err := netip.ParseAddr(addrText)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%q is neither an IP address nor a CIDR range", text)
	}
	bits := addr.BitLen()
	if isRange {
		n, err := strconv.Atoi(bitsText)
		if err != nil || n < 0 || n > bits || strconv.Itoa(n) != bitsText {
			return netip.Prefix{}, fmt.Errorf("%q: the prefix length must be 0 to %d", text, bits)
		}
		bits = n
	}
	if addr.Is4In6() {
		// The first 96 bits are the mapping itself; a shorter prefix reaches outside of it and names no IPv4 range.
		if bits < 96 {
			return netip.Prefix{}, fmt.Errorf("%q: an IPv4-mapped range needs a prefix length of 96 to 128", text)
		}
		addr, bits = addr.Unmap(), bits-96
	}
	return netip.PrefixFrom(addr, bits).Masked(), nil
}

// Hosts is a list of Host header names, lower-case and without port; "*.example.com" covers every name below.
type Hosts []string

// parseHost checks and lower-cases one entry of an allowed-hosts list.
func parseHost(text string) (string, error) {
	h := strings.ToLower(strings.TrimSpace(text))
	if a, err := netip.ParseAddr(strings.Trim(h, "[]")); err == nil && a.Zone() == "" {
		return a.String(), nil
	}
	name := strings.TrimPrefix(h, "*.")
	if name == "" || len(name) > 253 {
		return "", fmt.Errorf("%q is not a host name of 1 to 253 characters", text)
	}
	for _, label := range strings.Split(name, ".") {
		if !validLabel(label) {
			return "", fmt.Errorf("%q is not a host name; give it without scheme, port and path", text)
		}
	}
	return h, nil
}

func validLabel(label string) bool {
	return label != "" && len(label) <= 63 && strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// checkListen checks host:port without looking anything up.
func checkListen(text string) error {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return fmt.Errorf("must be host:port, got %q", text)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 || strconv.Itoa(n) != port {
		return fmt.Errorf("the port must be 0 to 65535, got %q", port)
	}
	if host == "" {
		return nil
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	if _, err := parseHost(host); err != nil || strings.HasPrefix(host, "*") {
		return fmt.Errorf("%q is neither an IP address nor a host name", host)
	}
	return nil
}

// isLoopback reports whether a valid listen address can only be reached from this machine. A name other than
// localhost may resolve to anything, so it counts as reachable.
func isLoopback(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	return err == nil && loopback.Is(host)
}
