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
		if err := v.offerSignInAgain(f, me, onlyFor); err != nil || !v.c.Accounts.UsesPassword(me.Person) {
			return f, err
		}
		proof.Label = "Your password"
		f.Fields = append(f.Fields, usernameField(me.Person.Email))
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

// offerSignInAgain tells a user of single sign-on how to confirm. A proxy's header cannot: it comes from an unattended browser too.
func (v *visit) offerSignInAgain(f *form, me account.Visitor, onlyFor string) error {
	subject, err := v.c.Accounts.LinkedSubject(v.Context(), me.Person, account.ByOIDC)
	text := "Before you fill this in, sign in again to confirm that it is you."
	if subject != "" {
		f.Links = append(f.Links, link{Label: "Sign in again with " + v.c.OIDC.Name,
			URL: query(v.url("in", "sso", "again"), "next", withQuery(v.here(), v.URL.Query()))})
	} else {
		text = "This needs a password, because the proxy cannot confirm that it is still you. Ask an admin for one, or to do this for you."
	}
	if onlyFor != "" {
		text += " Needed only " + onlyFor + "."
	}
	if !v.c.Accounts.UsesPassword(me.Person) {
		f.Text = append(f.Text, text)
	}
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
