package console

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/transport"
)

// identify asks the database who visits, and in which session. The error is Unauthenticated for a stranger.
func (c *Console) identify(ctx context.Context, r *http.Request) (who access.Principal, session string, err error) {
	me, err := c.authenticate(ctx, r)
	switch {
	case err != nil:
		return who, "", err
	case me.Session.ID == uuid.Nil:
		return me.Principal, me.Principal.ID, nil
	}
	return me.Principal, me.Session.ID.String(), nil
}

func (c *Console) authenticate(ctx context.Context, r *http.Request) (account.Visitor, error) {
	me, err := c.Accounts.Authenticate(c.withOrigin(ctx, r), c.cookies(r)...)
	if err == nil && me.Session.Kind == account.OfKey {
		err = c.keysWorkFor(r)
	}
	if fault.Is(err, fault.Forbidden) { // they must be able to sign in as somebody else
		err = fault.New(fault.Unauthenticated, "%s", fault.Message(err))
	}
	return me, err
}

func (c *Console) keysWorkFor(r *http.Request) error {
	if c.KeysFrom.Check(transport.ClientAddr(r.Context())) != nil {
		return fault.New(fault.Forbidden, "API keys do not work from your address: see server.api_ip_allowlist")
	}
	return nil
}

// cookies are the console's own and then the gateway's: either proves a session.
func (c *Console) cookies(r *http.Request) []string {
	return transport.Cookies(r, c.Accounts.CookieName(), account.GatewayCookie)
}

func (c *Console) withOrigin(ctx context.Context, r *http.Request) context.Context {
	from := room.Origin{UserAgent: r.UserAgent()}
	if addr := transport.ClientAddr(r.Context()); addr.IsValid() {
		from.SourceIP = addr.String()
	}
	return room.WithOrigin(c.Proxy.WithUser(ctx, r), from)
}

// origin is the context for calls of the account service.
func (v *visit) origin() context.Context { return v.c.withOrigin(v.Context(), v.Request) }

func (v *visit) me() (account.Visitor, error) { return v.c.authenticate(v.Context(), v.Request) }

// secret is a field of the form exactly as typed. It is never taken from the address, which gets logged.
func (v *visit) secret(name string) secret.Text { return secret.NewText(v.PostForm.Get(name)) }

// withSession gives an answer the cookie of a session. Its path includes /gateway.
func (v *visit) withSession(p *page, e account.Entry) *page {
	p.cookie = &http.Cookie{Name: v.c.Accounts.CookieName(), Value: e.Cookie.Reveal(), Path: v.c.PathPrefix + "/",
		MaxAge: int(e.Age / time.Second), HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: transport.OverTLS(v.Request, v.c.Proxied)}
	if p.notice != nil {
		v.c.recent.tell(e.SessionID.String(), p.notice)
	}
	return p
}

// signInFirst answers a stranger who asked for a page or sent a form.
func (v *visit) signInFirst(why error) *page {
	if v.Method != http.MethodPost {
		start := v.url("in")
		if _, err := v.c.Proxy.User(v.Request); err == nil {
			start = v.url("in", "proxy")
		}
		return goTo(query(start, "next", withQuery(v.here(), v.URL.Query())))
	}
	v.Form.Set("next", v.back(v.url()))
	f, err := signInForm(v)
	if err != nil {
		return v.errorPage(err)
	}
	f.Error = sentence(fault.Message(why)) + " Nothing was changed."
	p := v.step(f)
	p.Status = http.StatusUnauthorized
	return p
}

// signOut ends the sessions of both cookies, or the other one would sign the visitor in again.
func signOut(v *visit) (*page, error) {
	if err := v.endSessionsOf(v.c.cookies(v.Request)); err != nil {
		return nil, err
	}
	return v.withSession(goTo(v.url("in")), account.Entry{Age: -time.Second}), nil
}

func (v *visit) endSessionsOf(cookies []string) error {
	for _, cookie := range cookies {
		me, err := v.c.Accounts.Authenticate(v.origin(), cookie)
		if err == nil {
			err = v.c.Accounts.EndOwnSession(v.origin(), me, me.Session.ID)
		}
		switch fault.CodeOf(err) {
		case "", fault.Unauthenticated, fault.Forbidden, fault.NotFound:
		default:
			return err
		}
	}
	return nil
}
