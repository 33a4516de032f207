package console

import (
	"cmp"
	"fmt"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
)

// pasteLinkForm takes the code of any one-time link, from the script or by hand.
func pasteLinkForm(v *visit) (*form, error) {
	f := &form{Title: "Use a one-time link", Verb: "Continue",
		Text:   []string{"Signalbox prints a sign-in link when it first starts in a terminal. For a new one, run this on the server:"},
		Fields: []field{{Name: "code", Label: "Open the link, or paste it here", Required: true}},
		Do:     func() (*page, error) { return followLink(v) }}
	if v.PostForm.Has("code") {
		f.Text = []string{"Ask the sender for a new link. If you run this server, make one there:"}
	}
	if v.c.Demo != nil {
		f.Text = []string{demoLinkHelp}
	}
	return f.card(cli("console", "link"), v.backToSignIn()), nil
}

func followLink(v *visit) (*page, error) {
	l, err := v.c.Accounts.Open(v.Context(), v.secret("code"))
	if v.c.Demo != nil && v.session != "" && fault.Is(err, fault.Gone) { // its link is the only address that a demo prints
		return done(v.url(), "That link no longer works, but you are still signed in."), nil
	}
	if err != nil {
		return nil, err
	}
	if l.Purpose != account.ForLocal {
		return v.step(formOfLink(v, l), "accept"), nil
	}
	stage, err := v.c.Accounts.Stage(v.Context())
	if err != nil {
		return nil, err
	}
	if !stage.HasAdmin && v.c.Accounts.Passwords() && v.c.Demo == nil && v.c.Rehearsal == nil {
		v.Form.Set("next", v.url("account", "new"))
	}
	return v.enter(v.c.Accounts.SignInLocally(v.origin(), v.secret("code")))
}

func openedLinkForm(v *visit) (*form, error) {
	l, err := v.c.Accounts.Open(v.Context(), v.secret("code"))
	if fault.Is(err, fault.Gone) || l.Purpose == account.ForLocal {
		return pasteLinkForm(v)
	}
	return formOfLink(v, l), err
}

func newPasswordField(label string) field {
	return field{Name: "password", Label: label, Kind: "password", Autocomplete: "new-password", Required: true, Help: "At least 8 characters."}
}

func ownNameField() field {
	return field{Name: "name", Label: "Your name", Autocomplete: "name", Required: true}
}

// askFactor adds the field for the second factor, if it is needed.
func (f *form) askFactor(needed bool) *form {
	if needed {
		f.Fields = append(f.Fields, factorField(account.FactorField))
	}
	return f
}

// formOfLink asks for what a password link or an invitation needs.
func formOfLink(v *visit, l account.Link) *form {
	code := v.secret("code")
	f := &form{Fields: []field{usernameField(l.Email), {Name: "code", Kind: "hidden", Value: code.Reveal()}}}
	if l.Purpose == account.ForPassword {
		f.Title, f.Verb = "Choose a new password", "Set password"
		f.Text = []string{"This sets the password for " + l.Email + " and signs out its other sessions."}
		if l.DropsFactor {
			f.Text = append(f.Text, "It also turns off two-factor authentication.")
		}
		f.Fields = append(f.Fields, newPasswordField("New password"))
		f.Do = func() (*page, error) {
			v.Form.Set("next", query(v.url("account", "keys"), "next", cmp.Or(v.wanted(), v.url())))
			return v.enter(v.c.Accounts.ResetPassword(v.origin(), code, v.secret("password"), v.secret(account.FactorField)))
		}
		return f.askFactor(l.NeedsFactor).card("")
	}
	f.Title, f.Verb = "You're invited to Signalbox", "Accept invitation"
	f.Text = []string{"This invitation gives " + l.Email + " access to rooms."}
	if l.Role != "" {
		f.Text = []string{fmt.Sprintf("This invitation gives %s the %s role in %s.", l.Email, l.Role, cmp.Or(l.Project, "all projects"))}
	}
	if l.Room != "" {
		f.Title, f.Verb = "Join "+l.Room, "Join the room"
		if l.Role == "" {
			f.Text = nil
		}
		f.Text = append([]string{actor(l.Maker()) + " invites you to this room, as " + l.Email + "."}, f.Text...)
		v.Form.Set("next", v.url("rooms", l.RoomID))
	}
	if l.RoomRole() == room.RoleGuest && l.Person.No == 0 {
		note := "In rooms you will be a guest, who reads and posts only where invited."
		if l.Room != "" {
			note = "As a guest you can read and post in it."
		}
		f.Text = append(f.Text, note)
	}
	me, _ := v.me() // most who are invited are not signed in
	switch {
	case l.Person.No == 0 && optional.Value(me.Person.UnverifiedEmail) == l.Email: // a password would give them a second account
		f.Verb = ""
		f.Text = append(f.Text, "Your provider has not verified this address. Ask an admin to verify it, then open this link again.")
		return f.card(cli("users", "verify", me.Person.ID.String(), l.Email))
	case !v.c.Accounts.Passwords() || l.Person.HasSSO && !l.Person.HasPassword:
		return v.acceptSignedIn(f, l)
	case l.Person.HasPassword:
		f.Fields = append(f.Fields, field{Name: "password", Label: "Your password", Kind: "password", Autocomplete: "current-password",
			Required: true, Help: "You already have an account."})
	case l.Person.No != 0:
		f.Fields = append(f.Fields, newPasswordField("Choose a password"))
	default:
		f.Fields = append(f.Fields, ownNameField(), newPasswordField("Choose a password"))
	}
	f.Do = func() (*page, error) {
		return v.enter(v.c.Accounts.Accept(v.origin(), code, v.value("name"), v.secret("password"), v.secret(account.FactorField)))
	}
	return f.askFactor(l.NeedsFactor).card("")
}

// acceptSignedIn completes the form of an invitation for a user of single sign-on.
func (v *visit) acceptSignedIn(f *form, l account.Link) *form {
	me, err := v.me()
	if err != nil || me.Person.Email != l.Email {
		f.Verb, f.Text = "", append(f.Text, "Sign in as "+l.Email+" first, then open this link again.")
		return f.card("", link{Label: "Sign in", URL: v.url("in")})
	}
	f.Do = func() (*page, error) {
		return done(cmp.Or(v.wanted(), v.url()), "Invitation accepted."), v.c.Accounts.AcceptSignedIn(v.origin(), me, v.secret("code"))
	}
	return f.card("")
}

func firstAdminForm(v *visit) (*form, error) {
	me, err := v.me()
	if err == nil && me.Session.Kind != account.OfLocal {
		err = account.ErrNotLocal
	}
	f := &form{Title: "Create your admin account", Verb: "Create account",
		Text:   []string{"With an account you can sign in from any browser."},
		Fields: []field{ownNameField(), emailField(), newPasswordField("Password")}}
	// Whether the address has an account with a second factor is known only once the form has been sent.
	asked := v.PostForm.Has(account.FactorField)
	f.askFactor(asked).Do = func() (*page, error) {
		var e account.Entry
		err := v.confirmed(func() (err error) {
			e, err = v.c.Accounts.CreateAdmin(v.origin(), me, v.value("name"), v.value("email"), v.secret("password"), v.secret(account.FactorField))
			return err
		})
		f.askFactor(!asked && fault.Details(err)["field"] == account.FactorField)
		return v.enter(e, err)
	}
	return f.card("", link{Label: "Skip: use only this browser, for 12 hours", URL: v.url()}), err
}
