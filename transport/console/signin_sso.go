package console

import (
	"cmp"
	"net/http"
	"time"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport"
	"signalbox/transport/sso"
)

// CallbackPath is where the OpenID Connect provider sends browsers back, below Prefix.
const CallbackPath = "/in/sso/callback"

// ssoRoutes exist only for the methods that are configured. The way to the provider is always a link: the content security
// policy lets no form lead to another site, not even by a redirect.
func (c *Console) ssoRoutes() (all []route) {
	if c.OIDC != nil {
		all = append(all,
			ssoStep("/in/sso", func(v *visit) (*page, error) { return v.toProvider(sso.SignIn) }).forAnybody(),
			ssoStep("/in/sso/again", func(v *visit) (*page, error) { return v.toProvider(sso.Confirm) }),
			ssoStep(CallbackPath, backFromProvider).forAnybody(),
			accountDialog("/account/link/oidc", linkProviderForm))
	}
	if c.Proxy != nil {
		all = append(all, ssoStep("/in/proxy", signInByProxy).forAnybody(), accountDialog("/account/link/proxy", linkProxyForm))
	}
	if len(all) > 0 {
		all = append(all, dialog("/people/{id}/link", askingAgain(linkUserForm)), dialog("/people/{id}/unlink", unlinkUserForm),
			dialog("/people/{id}/verify", askingAgain(verifyEmailForm)), dialog("/people/{id}/two-factor", askingAgain(resetTwoFactorForm)))
	}
	return all
}

// ssoStep shows a failure as a step of signing in. It limits the requests and writes that strangers can cause.
func ssoStep(path string, serve handler) route {
	return show(path, func(v *visit) (p *page, err error) {
		if err = v.c.ssoSteps.Allow(transport.AddrKey(transport.ClientAddr(v.Context()))); err == nil {
			if p, err = serve(v); err == nil || fault.CodeOf(err) == fault.Internal {
				return p, err
			}
			v.c.Log.Warn().Err(err).Msg("single sign-on failed")
		}
		back := v.backToSignIn()
		if v.session != "" {
			back = link{Label: "Go back", URL: v.signInURL("done")}
		}
		f := &form{Title: "Single sign-on failed", Error: sentence(fault.Message(err))}
		p = f.card("", back).page()
		p.Status = transport.ClassOf(err).Status
		return p, nil
	})
}

// offerSSO adds the configured methods to the sign-in form.
func (v *visit) offerSSO(f *form) {
	if v.c.OIDC != nil {
		f.Links = append(f.Links, link{Label: "Sign in with " + v.c.OIDC.Name, URL: v.signInURL("sso")})
	}
	if user, err := v.c.Proxy.User(v.Request); err == nil {
		f.Links = append(f.Links, link{Label: "Sign in as " + cmp.Or(user.Email, user.Subject), URL: v.signInURL("proxy")})
	} else if fault.Is(err, fault.Forbidden) {
		f.Text = append(f.Text, sentence(fault.Message(err)))
	}
}

func (c *Console) flowCookieName() string { return c.Accounts.CookieName() + "_sso" }

// flowCookie is Lax, since it must come along when the provider's site sends the browser back.
func (v *visit) flowCookie(value string, age time.Duration) *http.Cookie {
	return &http.Cookie{Name: v.c.flowCookieName(), Value: value, Path: v.c.base + CallbackPath, MaxAge: int(age / time.Second),
		HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: transport.OverTLS(v.Request, v.c.Proxied)}
}

func (v *visit) toProvider(purpose sso.Purpose) (*page, error) {
	address, cookie, err := v.c.OIDC.Begin(v.Context(), sso.Intent{Purpose: purpose, Session: v.session, Next: v.wanted()})
	if err != nil {
		return nil, err
	}
	return &page{redirect: address, cookie: v.flowCookie(cookie, sso.FlowAge)}, nil
}

func backFromProvider(v *visit) (*page, error) {
	flow, err := v.c.OIDC.Resume(v.value("state"), transport.Cookies(v.Request, v.c.flowCookieName())...)
	if err != nil {
		return nil, err
	}
	http.SetCookie(v.w, v.flowCookie("", -time.Second))
	v.Form.Set("next", flow.Next)
	if flow.Purpose != sso.SignIn && flow.Session != v.session {
		return nil, fault.New(fault.Forbidden, "the session that began this has ended. Nothing was changed")
	}
	user, authTime, err := v.c.OIDC.Finish(v.Context(), flow, v.URL.Query())
	if err != nil {
		v.c.Accounts.SSOFailed(v.origin(), room.Person{}, account.Claims{Method: account.ByOIDC}, "provider")
		return nil, err
	}
	if flow.Purpose == sso.SignIn {
		return v.enter(v.c.Accounts.SignInWithSSO(v.origin(), user))
	}
	me, err := v.me()
	switch {
	case err != nil:
		return nil, err
	case flow.Purpose == sso.Link:
		return v.linkOwn(me, user)
	}
	return goTo(cmp.Or(v.wanted(), v.url())), v.c.Accounts.ConfirmWithSSO(v.origin(), me, user, authTime)
}

func signInByProxy(v *visit) (*page, error) {
	user, err := v.c.Proxy.User(v.Request)
	if err != nil {
		return nil, err
	}
	return v.enter(v.c.Accounts.SignInWithSSO(v.origin(), user))
}
