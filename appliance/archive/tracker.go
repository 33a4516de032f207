package archive

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// MaxTrackers is how many tracker hosts are kept of one torrent, and MaxHostBytes the length of a host name.
const (
	MaxTrackers  = 64
	MaxHostBytes = 253
)

// keyLabelBytes is the length from which a subdomain is taken for a passkey, which a few trackers put there.
const keyLabelBytes = 20

var hostName = regexp.MustCompile(`^[\p{L}\p{N}_-]+(\.[\p{L}\p{N}_-]+)*$`)

// TrackerHost reduces an announce URL, or a host with or without a port, to the host in lower case; "" if it has none. The rest
// of an announce URL is a secret.
func TrackerHost(text string) string {
	text = strings.TrimSpace(text)
	if ip := net.ParseIP(text); ip != nil {
		return ip.String()
	}
	if _, rest, found := strings.Cut(text, "://"); found {
		text = rest
	}
	if end := strings.IndexAny(text, "/?#"); end >= 0 {
		text = text[:end]
	}
	u, err := url.Parse("//" + strings.TrimPrefix(text, "*."))
	if err != nil {
		return ""
	}
	host := strings.Trim(strings.ToLower(u.Hostname()), ".")
	if ip := net.ParseIP(host); ip != nil {
		return ip.String()
	}
	if len(host) > MaxHostBytes || !hostName.MatchString(host) {
		return ""
	}
	labels := strings.Split(host, ".")
	for i := len(labels) - 3; i >= 0; i-- {
		if len(labels[i]) >= keyLabelBytes {
			return strings.Join(labels[i+1:], ".")
		}
	}
	return host
}

// AddTracker adds the host of an announce URL to a torrent's hosts, unless it is there or the list is full.
func AddTracker(hosts []string, announce string) []string {
	if host := TrackerHost(announce); host != "" && len(hosts) < MaxTrackers && !slices.Contains(hosts, host) {
		return append(hosts, host)
	}
	return hosts
}
