package console

import (
	"cmp"
	"fmt"
	"image/color"
	"net/http"
	"strings"

	"github.com/boombuler/barcode/qr"
	"github.com/google/uuid"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
)

const twoFactorPath = "/account/two-factor"

func accountRoutes() []route {
	return []route{
		show("/account", about((*visit).me, accountPage)),
		accountDialog("/account/password", changePasswordForm),
		accountDialog(twoFactorPath, enableTwoFactorForm),
		accountDialog("/account/two-factor/off", disableTwoFactorForm),
		accountDialog("/account/recovery-codes", recoveryCodesForm),
		reviewKeysRoute(),
		show("/mentions", mentionsPage),
		dialog("/mentions/channel", mentionChannelForm),
		dialog("/mentions/off", mentionsOffForm),
		act("/mentions/test", testMentionChannel),
	}
}

func (v *visit) accountTabs() []link {
	tabs := []link{{Label: "Security", URL: v.url("account"), Current: v.within(v.url("account"))},
		{Label: "Sessions", URL: v.url("sessions"), Current: v.within(v.url("sessions"))}}
	if v.who.Personal() && v.may(http.MethodGet, mentionChannelAPI) {
		tabs = append(tabs, link{Label: "Mentions", URL: v.url("mentions"), Current: v.within(v.url("mentions"))})
	}
	return tabs
}

func accountPage(v *visit, me account.Visitor) (_ *page, err error) {
	data := &struct {
		account.Visitor
		TwoFactor bool
		CodesLeft int
		Access    []string
		Password  bool
		SSO       []ssoRow
		Lease     string
	}{Visitor: me, Access: v.ownAccess(), Password: v.c.Accounts.UsesPassword(me.Person), Lease: v.leaseTerms(me)}
	p := &page{View: "account", Data: data, Title: "Account", Tabs: v.accountTabs()}
	switch me.Session.Kind {
	case account.OfPerson:
		p.Lead, p.CLI = "You are signed in as "+me.Person.Name+" ("+me.Person.Email+").", cli("users", "show", me.Person.Email)
		if me.Person.UnverifiedEmail != nil {
			p.Lead += " That is a placeholder until an admin verifies " + cmp.Or(*me.Person.UnverifiedEmail, "your address") + "."
		}
		if data.SSO, err = v.ownSSO(me); err != nil {
			return nil, err
		}
		data.TwoFactor, data.CodesLeft, err = v.c.Accounts.TwoFactor(v.Context(), me.Person)
	case account.OfKey:
		p.Lead, p.CLI = "You are signed in with the API key “"+me.Session.Name+"”.", cli("apikeys", "list")
	case account.OfLocal:
		p.Lead, p.CLI = "You are signed in with a one-time link, in this browser only.", cli("console", "link")
		if v.c.Accounts.Passwords() {
			p.Actions = []action{{Label: "Create an admin account", URL: v.url("account", "new"), Link: true, Tone: "primary"}}
		}
	}
	return p, err
}

// ownAccess words the visitor's roles.
func (v *visit) ownAccess() (roles []string) {
	everywhere := v.who.In(nil).Role
	if v.who.ProjectID != nil {
		everywhere = ""
	}
	if everywhere != "" {
		roles = append(roles, string(everywhere)+" in all projects")
	}
	for _, p := range v.projects {
		if role := v.who.In(new(uuid.MustParse(p.ID))).Role; role != everywhere {
			roles = append(roles, string(role)+" in "+p.Name)
		}
	}
	return roles
}

// accountDialog is a change to a person's own account, which asks for their password.
func accountDialog(path string, build func(*visit, account.Visitor) (*form, error)) route {
	return dialog(path, about((*visit).me, func(v *visit, me account.Visitor) (*form, error) {
		if me.Session.Kind != account.OfPerson {
			return nil, account.ErrNoAccount
		}
		f, err := build(v, me)
		if err != nil {
			return nil, err
		}
		f.Cancel = v.url("account")
		if path == twoFactorPath {
			exempt, err := v.c.Accounts.MaySetUpFactor(v.Context(), me)
			if err != nil || exempt {
				return f, err
			}
		}
		if me.Person.HasSSO {
			return v.askAgain(f, "")
		}
		f.Fields = append([]field{usernameField(me.Person.Email), {Name: "current_password", Label: "Current password", Kind: "password",
			Autocomplete: "current-password", Required: true}}, f.Fields...)
		return f, nil
	}))
}

func changePasswordForm(v *visit, me account.Visitor) (*form, error) {
	return &form{Title: "Change password", Text: []string{"This signs out your other sessions."}, Verb: "Change password",
		Fields: []field{newPasswordField("New password")},
		Do: func() (*page, error) {
			e, err := v.c.Accounts.ChangePassword(v.origin(), me, v.secret("current_password"), v.secret("password"))
			if err != nil {
				return nil, err
			}
			return v.withSession(done(v.url("account", "keys"), "Password changed."), e), nil
		}}, nil
}

func enableTwoFactorForm(v *visit, me account.Visitor) (*form, error) {
	seed := v.secret("seed") // a form that is shown again keeps the one that was scanned
	if seed.IsZero() {
		seed = account.NewSeed()
	}
	picture, err := drawQR(account.SeedURI(seed, me.Person.Email))
	if err != nil {
		return nil, fault.Field("seed", "is too long")
	}
	return &form{Title: "Set up two-factor authentication", Verb: "Turn on", View: "account_two_factor",
		Data: struct {
			QR   qrPicture
			Seed string
		}{picture, seed.Reveal()},
		Fields: []field{{Name: "seed", Kind: "hidden", Value: seed.Reveal()},
			{Name: "code", Label: "Six-digit code from the app", Autocomplete: "one-time-code", Required: true}},
		Do: func() (*page, error) {
			e, codes, err := v.c.Accounts.EnableTwoFactor(v.origin(), me, v.secret("current_password"), seed, v.secret("code"))
			if err != nil {
				return nil, err
			}
			return v.withSession(v.recoveryCodes(codes), e), nil
		}}, nil
}

func disableTwoFactorForm(v *visit, me account.Visitor) (*form, error) {
	return &form{Title: "Turn off two-factor authentication", Verb: "Turn off", Danger: true,
		Text: []string{"Your password alone will be enough to sign in. Your recovery codes stop working."},
		Do: func() (*page, error) {
			return done(v.url("account"), "Two-factor authentication is off."),
				v.c.Accounts.DisableTwoFactor(v.origin(), me, v.secret("current_password"))
		}}, nil
}

func recoveryCodesForm(v *visit, me account.Visitor) (*form, error) {
	return &form{Title: "New recovery codes", Verb: "Replace codes", Text: []string{"Your current recovery codes stop working."},
		Do: func() (*page, error) {
			codes, err := v.c.Accounts.NewRecoveryCodes(v.origin(), me, v.secret("current_password"))
			return v.recoveryCodes(codes), err
		}}, nil
}

// handout is a secret that is shown once.
type handout struct{ Text, Secret, Warning, Done, Setups string }

func (v *visit) recoveryCodes(codes []string) *page {
	return &page{View: "handout", Title: "Save your recovery codes", Data: handout{Secret: strings.Join(codes, "\n"), Done: v.url("account"),
		Text: "If you lose your phone, each code signs you in once. You won't see them again."}}
}

// qrPicture is a QR code as the path of a square SVG.
type qrPicture struct {
	Size int
	Path string
}

func drawQR(text string) (qrPicture, error) {
	const quietZone = 4 // modules; scanners need the margin
	code, err := qr.Encode(text, qr.M, qr.Unicode)
	if err != nil {
		return qrPicture{}, err
	}
	var path strings.Builder
	n := code.Bounds().Dx()
	for y := range n {
		for x := range n {
			if code.At(x, y) == color.Black {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+quietZone, y+quietZone)
			}
		}
	}
	return qrPicture{n + 2*quietZone, path.String()}, nil
}
