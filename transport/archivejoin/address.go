package archivejoin

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"strings"
)

// ErrNoTLS is an address for another machine, of a server that only its own machine can reach.
var ErrNoTLS = errors.New("the server has no TLS")

// ServerAt is the base URL by which a machine reaches the server whose own URL is given. address is a URL, HOST[:PORT], or empty
// for that own URL. local is as in CheckServer.
func ServerAt(ownURL, address string) (base string, local bool, err error) {
	base = strings.TrimRight(cmp.Or(strings.TrimSpace(address), ownURL), "/")
	if !strings.Contains(base, "://") {
		own, err := url.Parse(ownURL)
		if err != nil || own.Scheme != "https" {
			return "", false, ErrNoTLS
		}
		if _, _, err := net.SplitHostPort(base); err != nil {
			base = strings.TrimSuffix(net.JoinHostPort(strings.Trim(base, "[]"), own.Port()), ":")
		}
		base = "https://" + base + own.Path
	}
	local, err = CheckServer(base)
	return base, local, err
}

// OpenListen is the value of server.listen that lets other machines in. It keeps the port of the server's URL, which the programs
// of its own machine go on using.
func OpenListen(serverURL string) string {
	if u, err := url.Parse(serverURL); err == nil && u.Port() != "" {
		return ":" + u.Port()
	}
	return ":7700"
}

// LoopbackServers lists the base URLs on loopback at which the link's server answers too, if it runs on the machine of that name.
func (l Link) LoopbackServers(hostname string) []string {
	u, err := url.Parse(l.Server)
	if local, _ := CheckServer(l.Server); err != nil || !local && !strings.EqualFold(u.Hostname(), hostname) {
		return nil
	}
	list := []string{onHost(u, u.Scheme, "127.0.0.1")}
	for _, host := range []string{"127.0.0.1", "localhost", "::1"} {
		list = append(list, onHost(u, "http", host))
	}
	return list
}

// ServersFrom is Servers for the machine of that name. The server's own machine tries loopback first, since its name need not resolve.
// The pin tells whether it is the same server.
func (l Link) ServersFrom(hostname string) []string {
	u, err := url.Parse(l.Server)
	if err != nil || l.CA == "" || !strings.EqualFold(u.Hostname(), hostname) {
		return l.Servers()
	}
	return append([]string{onHost(u, u.Scheme, "127.0.0.1")}, l.Servers()...)
}

func onHost(u *url.URL, scheme, host string) string {
	return scheme + "://" + strings.TrimSuffix(net.JoinHostPort(host, u.Port()), ":") + u.Path
}
