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

// LoopbackServers lists the base URLs without TLS at which the link's server answers too, if it runs on the machine of that name.
func (l Link) LoopbackServers(hostname string) []string {
	u, err := url.Parse(l.Server)
	if local, _ := CheckServer(l.Server); err != nil || !local && !strings.EqualFold(u.Hostname(), hostname) {
		return nil
	}
	var list []string
	for _, host := range []string{"127.0.0.1", "localhost", "::1"} {
		list = append(list, "http://"+net.JoinHostPort(host, u.Port())+u.Path)
	}
	return list
}
