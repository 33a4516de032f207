package console

import (
	"signalbox/appliance/access/account"
)

// confirmed runs do if the form holds the visitor's password, or what stands for it in a session without one. v.call does that
// by itself for the routes that issue credentials; the form needs the field of askAgain.
func (v *visit) confirmed(do func() error) error {
	me, err := v.me()
	if err != nil {
		return err
	}
	return v.c.Accounts.Confirmed(v.origin(), me, v.secret(account.ConfirmField), do)
}

// askAgain adds the field that confirmed reads. onlyFor names the case that needs it; "" makes it required.
func (v *visit) askAgain(f *form, onlyFor string) (*form, error) {
	me, err := v.me()
	if err != nil {
		return nil, err
	}
	if must, err := v.c.Accounts.MustConfirm(v.Context(), me); err != nil || !must {
		return f, err
	}
	proof := field{Name: account.ConfirmField, Kind: "password", Autocomplete: "current-password", Required: onlyFor == "",
		Help: "This confirms that it is you."}
	switch me.Session.Kind {
	case account.OfPerson:
		hasProvider, err := v.offerSignInAgain(f, me)
		if err != nil {
			return nil, err
		}
		hasFactor, _, err := v.c.Accounts.TwoFactor(v.Context(), me.Person)
		switch {
		case err != nil:
			return nil, err
		case v.c.Accounts.UsesPassword(me.Person):
			proof.Label = "Your password"
			f.Fields = append(f.Fields, usernameField(me.Person.Email))
		case hasFactor:
			proof.Label, proof.Autocomplete = "Code from your app, or a recovery code", "one-time-code"
		default:
			return f, v.explainConfirming(f, me, hasProvider, onlyFor)
		}
	case account.OfKey:
		proof.Label = "The API key that you signed in with"
		f.Fields = append(f.Fields, usernameField("API key"))
	case account.OfLocal:
		proof.Label, proof.Autocomplete = "A new sign-in link", "off"
		proof.Help = "This session has no password. Run " + v.c.retarget(cli("console", "link")) + " on the server and paste the link here."
	}
	if onlyFor != "" {
		proof.Help += " Needed only " + onlyFor + "."
	}
	f.Fields = append(f.Fields, proof)
	return f, nil
}

// offerSignInAgain links to the user's provider, if they have one. A proxy's header cannot confirm: it comes from an unattended
// browser too.
func (v *visit) offerSignInAgain(f *form, me account.Visitor) (offered bool, err error) {
	subject, err := v.c.Accounts.LinkedSubject(v.Context(), me.Person, account.ByOIDC)
	if subject != "" {
		f.Links = append(f.Links, link{Label: "Sign in again with " + v.c.OIDC.Name,
			URL: query(v.url("in", "sso", "again"), "next", withQuery(v.here(), v.URL.Query()))})
	}
	return subject != "", err
}

// explainConfirming is for a user who has neither a password nor a second factor.
func (v *visit) explainConfirming(f *form, me account.Visitor, hasProvider bool, onlyFor string) error {
	text := "This needs a two-factor code, because the proxy cannot confirm that it is still you."
	if hasProvider {
		text = "Before you fill this in, sign in again to confirm that it is you. If your provider cannot do that, you need a two-factor code."
	}
	maySetUp, err := v.c.Accounts.MaySetUpFactor(v.Context(), me)
	if maySetUp {
		f.Links = append(f.Links, link{Label: "Set up two-factor authentication", URL: v.url("account", "two-factor")})
	} else {
		text += " To set that up, ask an admin to choose Reset two-factor on your user page, or to run " +
			cli("users", "link", me.Person.Email, "--reset-two-factor") + "."
	}
	if onlyFor != "" {
		text += " Needed only " + onlyFor + "."
	}
	f.Text = append(f.Text, text)
	return err
}

// askingAgain is a form that always needs that field.
func askingAgain(build func(*visit) (*form, error)) func(*visit) (*form, error) {
	return func(v *visit) (*form, error) {
		f, err := build(v)
		if err != nil {
			return nil, err
		}
		return v.askAgain(f, "")
	}
}
