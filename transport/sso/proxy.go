package sso

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"strings"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/transport"
)

// SecretHeader carries the proxy's shared secret.
const SecretHeader = "Signalbox-Proxy-Secret"

// Proxy reads the headers of an authenticating proxy. A nil Proxy believes none.
type Proxy struct {
	UserHeader, EmailHeader, GroupsHeader string
	GroupsSeparator                       string // "": a comma
	Addresses                             *transport.Networks
	Secret                                secret.Text // may be empty
}

// User returns whom the proxy names. NotFound when the request names nobody; Forbidden when it is not believed.
func (p *Proxy) User(r *http.Request) (c account.Claims, err error) {
	if p == nil || r.Header.Get(p.UserHeader) == "" {
		return c, errNobody
	}
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the socket's peer: no header has a say in this
	_, password, _ := r.BasicAuth()
	emailHeader := cmp.Or(p.EmailHeader, p.UserHeader)
	switch {
	case !p.Addresses.Contains(peer.Addr()):
		return c, ignored("it came from %s. Ask an admin to check proxy_auth.addresses", peer.Addr())
	case !p.Secret.IsZero() && !secret.Equal(cmp.Or(r.Header.Get(SecretHeader), password), p.Secret.Reveal()):
		return c, ignored("its secret is missing or wrong. Ask an admin to check proxy_auth.shared_secret")
	case len(r.Header.Values(p.UserHeader)) > 1 || len(r.Header.Values(emailHeader)) > 1:
		return c, ignored("it names several users. Ask an admin to have the proxy replace its headers, not add to them")
	}
	c = account.Claims{Method: account.ByProxy, Subject: r.Header.Get(p.UserHeader),
		Email: strings.ToValidUTF8(r.Header.Get(emailHeader), " "), EmailVerified: true}
	lists, separator := r.Header.Values(p.GroupsHeader), cmp.Or(p.GroupsSeparator, ",")
	if len(lists) > 0 {
		c.Groups = splitGroups(strings.Join(lists, separator), separator)
	}
	for _, name := range []string{p.UserHeader, p.EmailHeader, p.GroupsHeader} {
		if len(r.Header.Values(name)) > 0 {
			c.Received = append(c.Received, name)
		}
	}
	return c, nil
}

var errNobody = fault.New(fault.NotFound, "no proxy has signed you in")

func ignored(why string, args ...any) error {
	return fault.New(fault.Forbidden, "the proxy's sign-in was ignored because "+why, args...)
}

// WithUser adds to a context whom the proxy names in the request, if anybody.
func (p *Proxy) WithUser(ctx context.Context, r *http.Request) context.Context {
	c, err := p.User(r)
	if err != nil {
		return ctx
	}
	return account.WithProxyUser(ctx, c.Subject)
}
