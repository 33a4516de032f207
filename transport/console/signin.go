package console

import (
	"cmp"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/transport"
)

func signInRoutes() []route {
	return []route{
		readingLinks(dialog("/in", signInForm)).forAnybody(),
		dialog("/in/key", keySignInForm).forAnybody(),
		dialog("/in/code", func(v *visit) (*form, error) { return secondStepForm(v, v.secret("challenge")), nil }).forAnybody(),
		dialog("/in/forgot", forgotForm).forAnybody(),
		dialog("/in/link", pasteLinkForm).forAnybody(),
		dialog("/in/accept", openedLinkForm).forAnybody(),
		show("/in/done", checkCookie).forAnybody(),
		dialog("/account/new", askingAgain(firstAdminForm)),
		dialog("/out", func(v *visit) (*form, error) {
			return &form{Title: "Sign out of Signalbox?", Verb: "Sign out", Cancel: v.url(), Bare: true,
				Do: func() (*page, error) { return signOut(v) }}, nil
		}).forAnybody(),
	}
}

// readingLinks adds the script that posts the code of a one-time link.
func readingLinks(rt route) route {
	get := rt.get
	rt.get = func(v *visit) (*page, error) {
		p, err := get(v)
		if err == nil {
			p.Assets = append(p.Assets, "signin.js")
		}
		return p, err
	}
	return rt
}

// signInCard is what view/in.html shows around a form.
type signInCard struct {
	Command    string // to run first
	Ways       []link // other ways in
	TakesLinks bool   // one-time links lead here, and need JavaScript
}

// card makes a form a step of signing in.
func (f *form) card(command string, ways ...link) *form {
	f.View, f.Bare, f.Data = "in", true, signInCard{Command: command, Ways: ways}
	return f
}

// wanted is the page that the visitor asked for before signing in, or "".
func (v *visit) wanted() string {
	if next := v.value("next"); v.c.local(next) {
		return next
	}
	return ""
}

// signInURL is the address of a step, which remembers the wanted page.
func (v *visit) signInURL(step ...any) string {
	return query(v.url("in")+path(step...), "next", v.wanted())
}

func (v *visit) backToSignIn() link { return link{Label: "Back to sign in", URL: v.signInURL()} }

// step answers a form with the next one. A redirect would have to carry its secret in the address.
func (v *visit) step(f *form, step ...any) *page {
	f.Action, f.RequestID = v.signInURL(step...), uuid.NewString()
	p := f.page()
	if v.wanted() != "" {
		p.Assets = append(p.Assets, "signin.js") // hands on the wanted page's fragment
	}
	return p
}

// enter answers with a new session, or asks for the second factor.
func (v *visit) enter(e account.Entry, err error) (*page, error) {
	switch {
	case err != nil:
		return nil, err
	case !e.Challenge.IsZero():
		return v.step(secondStepForm(v, e.Challenge), "code"), nil
	}
	// The new cookie takes the place of the old one, whose session nobody could then sign out of. A link is used up by now,
	// so a failure must not keep the visitor out.
	if err := v.endSessionsOf(transport.Cookies(v.Request, v.c.Accounts.CookieName())); err != nil {
		v.c.Log.Warn().Err(err).Msg("former session of a browser not ended")
	}
	return v.withSession(goTo(v.signInURL("done")), e), nil
}

// checkCookie follows every sign-in. Without it, a cookie that the browser drops would look like a wrong password.
func checkCookie(v *visit) (*page, error) {
	if v.session != "" {
		return goTo(cmp.Or(v.wanted(), v.url())), nil
	}
	f := &form{Title: "Your browser did not keep the sign-in", Text: []string{
		"Signalbox accepted your sign-in, but its cookie did not come back. Allow cookies for this site and try again."}}
	if v.TLS == nil && transport.OverTLS(v.Request, v.c.Proxied) {
		f.Text = append(f.Text, "The cookie works over HTTPS only, because server.behind_proxy is on. Open the https:// address, "+
			"or have the proxy send X-Forwarded-Proto: http.")
	}
	p := f.card("", v.backToSignIn()).page()
	p.Status = http.StatusUnauthorized
	return p, nil
}

func emailField() field {
	return field{Name: "email", Label: "Email", Autocomplete: "username", Required: true}
}

// usernameField is not shown. It tells password managers whose password the form takes.
func usernameField(name string) field { return field{Name: "username", Kind: "username", Value: name} }

func signInForm(v *visit) (*form, error) {
	stage, err := v.c.Accounts.Stage(v.Context())
	if err != nil {
		return nil, err
	}
	if stage.Untouched && len(v.c.ssoMethods()) == 0 || v.PostForm.Has("code") && v.here() == v.url("in") {
		f, err := pasteLinkForm(v)
		f.Title = "Welcome to Signalbox"
		return f.card(cli("console", "link")), err
	}
	f := &form{Title: "Sign in", Verb: "Sign in",
		Fields: []field{emailField(), {Name: "password", Label: "Password", Kind: "password", Autocomplete: "current-password", Required: true}},
		Do: func() (*page, error) {
			return v.enter(v.c.Accounts.SignIn(v.origin(), v.value("email"), v.secret("password")))
		}}
	ways := []link{{Label: "Forgot password?", URL: v.signInURL("forgot")}, {Label: "Use an API key", URL: v.signInURL("key")},
		{Label: "Paste a link", URL: v.signInURL("link")}}
	if !v.c.Accounts.Passwords() {
		f.Fields, f.Verb, ways = nil, "", ways[1:]
	}
	if v.session != "" { // no redirect: the address may hold a link's code, which only the browser sees
		ways = append(ways, link{Label: "Continue as " + actor(v.who.Name), URL: v.signInURL("done")})
	} else if _, err := v.Cookie(v.c.Accounts.CookieName()); err == nil && v.Method == http.MethodGet {
		f.Text = []string{"Your session has ended. Sign in again to continue."}
	}
	v.offerSSO(f)
	card := signInCard{Ways: ways, TakesLinks: true}
	if v.c.Demo != nil {
		f.Text = append(f.Text, demoLinkHelp)
		card.Command = cli("console", "link")
	}
	if v.c.Rehearsal != nil {
		f.Text = append(f.Text, rehearsalLinkHelp)
		card.Command = cli("console", "link")
	}
	f.card("").Data = card
	return f, nil
}

func keySignInForm(v *visit) (*form, error) {
	f := &form{Title: "Sign in with an API key", Verb: "Sign in",
		Fields: []field{usernameField("API key"),
			{Name: "key", Label: "API key", Kind: "password", Placeholder: secret.APIKeyPrefix + "…", Required: true,
				Help: "You get the key's role. The key is not stored in this browser."}},
		Do: func() (*page, error) {
			if err := v.c.keysWorkFor(v.Request); err != nil {
				return nil, err
			}
			return v.enter(v.c.Accounts.SignInWithKey(v.origin(), v.secret("key")))
		}}
	return f.card("", v.backToSignIn()), nil
}

func factorField(name string) field {
	return field{Name: name, Label: "Code from your app, or a recovery code", Autocomplete: "one-time-code", Required: true}
}

func secondStepForm(v *visit, challenge secret.Text) *form {
	f := &form{Title: "Two-factor authentication", Verb: "Verify",
		Fields: []field{{Name: "challenge", Kind: "hidden", Value: challenge.Reveal()}, factorField("code")},
		Do: func() (*page, error) {
			e, err := v.c.Accounts.SecondStep(v.origin(), challenge, v.secret("code"))
			if fault.Is(err, fault.Gone) {
				err = fault.New(fault.Gone, "this sign-in has expired. Go back and sign in again")
			}
			return v.enter(e, err)
		}}
	return f.card("", v.backToSignIn(), link{Label: "Lost both?", URL: query(v.url("in", "forgot"), "lost", "codes")})
}

func forgotForm(v *visit) (*form, error) {
	if !v.c.Accounts.Passwords() {
		f := &form{Title: "Recover your account", Text: []string{"Passwords are turned off. If you lost your second factor, ask an admin to run:"}}
		return f.card(cli("users", "link", "you@example.com", "--reset-two-factor"), v.backToSignIn()), nil
	}
	const askAdmin = "Ask an admin for a reset link. If you run this server, make one there:"
	command := cli("console", "link", "--person", "you@example.com")
	if v.value("lost") != "" {
		f := &form{Title: "Recover your account", Text: []string{askAdmin}}
		return f.card(command+" --reset-two-factor", v.backToSignIn()), nil
	}
	f := &form{Title: "Reset your password", Text: []string{askAdmin}}
	if mails, err := v.c.Accounts.MailsResets(v.Context()); err != nil || !mails {
		return f.card(command, v.backToSignIn()), err
	}
	f.Text, f.Fields, f.Verb = nil, []field{emailField()}, "Email me a link"
	f.Do = func() (*page, error) {
		if err := v.c.resets.Allow(transport.AddrKey(transport.ClientAddr(v.Context()))); err != nil {
			return nil, fault.Wrap(fault.RateLimited, err, "too many requests, try again in 15 minutes")
		}
		sent := &form{Title: "Check your email", Text: []string{"If that address has an account, a link is on its way. " +
			"It works once, for one hour. If nothing arrives, ask an admin for a reset link."}}
		return sent.card("", v.backToSignIn()).page(), v.c.Accounts.RequestReset(v.origin(), v.value("email"))
	}
	return f.card("", v.backToSignIn()), nil
}
