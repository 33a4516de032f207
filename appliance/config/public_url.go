package config

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxPublicURL leaves room for a page's path within the 512 characters that push services take as a link.
const maxPublicURL = 250

// routeRoots are the first segments of the main listener's routes. Below a prefix that begins with one, nobody could tell whether
// the proxy has stripped it.
var routeRoots = []string{"agent", "agents", "api", "console", "daemon", "gateway", "health", "healthz", "mcp", "metrics", "readyz", "version", "ws"}

// plainSegment needs no escaping, so proxies, browsers and cookies all spell it the same way.
var plainSegment = regexp.MustCompile(`^[A-Za-z0-9._~-]+$`)

// PathPrefix is the path of PublicURL, such as "/signalbox", or "".
func (s Server) PathPrefix() string { return s.public().Path }

// PublicOrigin is PublicURL as a browser sends it in Origin, or "".
func (s Server) PublicOrigin() string { return strings.TrimSuffix(s.PublicURL, s.PathPrefix()) }

// ServedHosts is AllowedHosts with the host of PublicURL; empty allows every host.
func (s Server) ServedHosts() Hosts {
	if len(s.AllowedHosts) == 0 || s.PublicURL == "" {
		return s.AllowedHosts
	}
	return append(slices.Clone(s.AllowedHosts), s.public().Hostname())
}

func (s Server) public() *url.URL {
	if u, err := url.Parse(s.PublicURL); err == nil {
		return u
	}
	return &url.URL{}
}

// normalPublicURL spells a URL as browsers do: scheme and host in lower case, no default port. It drops trailing slashes. Errors
// do not repeat the text, which may hold a password.
func normalPublicURL(text string) (string, error) {
	if text = strings.TrimSpace(text); text == "" {
		return "", nil
	}
	u, err := url.Parse(text)
	switch {
	case len(text) > maxPublicURL:
		return "", fmt.Errorf("must be at most %d characters, got %d", maxPublicURL, len(text))
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return "", errors.New("must be an http or https URL, such as https://example.com/signalbox")
	case u.User != nil || strings.ContainsAny(text, "?#"):
		return "", errors.New("must have no user, password, query or fragment")
	}
	host, err := publicHost(u)
	if err != nil {
		return "", err
	}
	prefix := strings.TrimRight(u.EscapedPath(), "/")
	segments := strings.Split(prefix, "/")[1:]
	for i, segment := range segments {
		switch {
		case !plainSegment.MatchString(segment) || segment == "." || segment == "..":
			return "", errors.New("the path must be names of letters, digits and - _ . ~ between single slashes")
		case i == len(segments)-1 && segment == "console":
			return "", errors.New("must be the address of the server, without /console")
		case i == 0 && slices.Contains(routeRoots, segment):
			return "", fmt.Errorf("the path cannot begin with /%s, which is a route of Signalbox; use a prefix such as /signalbox", segment)
		}
	}
	return u.Scheme + "://" + host + prefix, nil
}

func publicHost(u *url.URL) (string, error) {
	host, err := parseHost(u.Hostname())
	if err != nil || strings.HasPrefix(host, "*") {
		return "", fmt.Errorf("%q is neither an IP address nor a host name in ASCII", u.Hostname())
	}
	if addr, err := netip.ParseAddr(host); err == nil && addr.Unmap().IsUnspecified() {
		return "", fmt.Errorf("%s is an address to listen on; give the one that people open", host)
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if u.Port() == "" {
		return host, nil
	}
	switch port, err := strconv.Atoi(u.Port()); {
	case err != nil || port < 1 || port > 65535:
		return "", errors.New("the port must be 1 to 65535")
	case u.Scheme == "http" && port == 80, u.Scheme == "https" && port == 443:
		return host, nil
	default:
		return host + ":" + strconv.Itoa(port), nil
	}
}

func checkPublicURL(text string) error {
	normal, err := normalPublicURL(text)
	if err == nil && normal != text {
		return fmt.Errorf("must be written as %q", normal)
	}
	return err
}
