package console

import (
	"cmp"
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (v *visit) usersFilters() filters {
	search := field{Name: "search", Label: "Name or email", Kind: "search"}
	if len(v.c.ssoMethods()) == 0 {
		return v.filters(search)
	}
	return v.filters(search, field{Name: "unconfirmed", Label: "Last single sign-on", Kind: "select", Options: []option{{Label: "Any time"},
		{Value: "7d", Label: "Over 7 days ago"}, {Value: "30d", Label: "Over 30 days ago"}, {Value: "90d", Label: "Over 90 days ago"}}})
}

func (v *visit) usersQuery() (q shape.UsersQuery, err error) {
	if v.value("unconfirmed") == "" {
		return q, nil
	}
	age, err := input.Duration(v.value("unconfirmed"))
	if err != nil || age <= 0 {
		return q, fault.Field("unconfirmed", "must be an age such as 30d")
	}
	return shape.UsersQuery{UnconfirmedSince: shape.At(v.c.Clock.Now().Add(-age))}, nil
}

func (v *visit) verifyAction(p shape.Person) []action {
	if p.UnverifiedEmail == nil || len(v.c.ssoMethods()) == 0 || v.managesRoomAdmins(p.ID) != nil {
		return nil
	}
	return []action{{Label: "Verify email…", URL: v.url("people", p.ID, "verify")}}
}

func verifyEmailForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	route, stated := path("people", v.PathValue("id"), "sso"), optional.Value(p.UnverifiedEmail)
	return &form{Title: "Verify the email address of " + p.Name, Verb: "Verify", Cancel: back,
		CLI:    cli("users", "verify", p.ID, cmp.Or(stated, "EMAIL")),
		Text:   []string{"Invitations and roles for this address will go to this account. Ask the owner of the address whether it is theirs."},
		Fields: []field{{Name: "email", Label: "Email", Value: stated, Required: true}},
		Do: func() (*page, error) {
			if v.value("email") == "" { // the request would link the account instead
				return nil, fault.Field("email", "is required")
			}
			return done(back, "The address is verified."), v.call(http.MethodPut, route, shape.LinkSSO{Email: v.value("email")}, nil)
		}}, cmp.Or(err, v.need(http.MethodPut, route))
}

func resetTwoFactorForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	route := path("people", v.PathValue("id"), "sso")
	return &form{Title: "Reset two-factor authentication for " + p.Name, Verb: "Reset", Danger: true, Cancel: back,
		CLI:  cli("users", "link", p.Email, "--reset-two-factor"),
		Text: []string{"This turns it off, and gives them 15 minutes to set it up under Account. Check that the request came from them."},
		Do: func() (*page, error) {
			return done(back, p.Name+" can set up two-factor authentication now."),
				v.call(http.MethodPut, route, shape.LinkSSO{ResetTwoFactor: true}, nil)
		}}, cmp.Or(err, v.need(http.MethodPut, route))
}
