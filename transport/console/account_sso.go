package console

import (
	"cmp"
	"net/http"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/transport/api/shape"
	"signalbox/transport/sso"
)

// ssoMethods are the configured ones.
func (c *Console) ssoMethods() (methods []option) {
	if c.OIDC != nil {
		methods = append(methods, option{Value: string(account.ByOIDC), Label: c.OIDC.Name})
	}
	if c.Proxy != nil {
		methods = append(methods, option{Value: string(account.ByProxy), Label: "Proxy"})
	}
	return methods
}

// leaseTerms tells a linked user how long a single sign-on lasts; "" if it does not expire.
func (v *visit) leaseTerms(me account.Visitor) string {
	lease := v.c.Accounts.Lease()
	if lease == 0 || !me.Person.HasSSO {
		return ""
	}
	return "Use single sign-on at least every " + human.Span(lease) + ". Otherwise your API keys and room agents stop until you do."
}

type ssoRow struct{ Method, Name, Subject string }

func (v *visit) ownSSO(me account.Visitor) (rows []ssoRow, err error) {
	for _, m := range v.c.ssoMethods() {
		subject, err := v.c.Accounts.LinkedSubject(v.Context(), me.Person, account.Method(m.Value))
		if err != nil {
			return nil, err
		}
		rows = append(rows, ssoRow{m.Value, m.Label, subject})
	}
	return rows, nil
}

func (v *visit) linkOwn(me account.Visitor, user account.Claims) (*page, error) {
	return done(v.url("account"), "Your account is linked."), v.c.Accounts.LinkOwnSSO(v.origin(), me, user)
}

func linkProviderForm(v *visit, _ account.Visitor) (*form, error) {
	name := v.c.OIDC.Name
	f := &form{Title: "Link your account to " + name, Verb: "Continue"}
	f.Do = func() (*page, error) {
		var away *page
		err := v.confirmed(func() (err error) {
			away, err = v.toProvider(sso.Link)
			return err
		})
		if err != nil {
			return nil, err
		}
		next := &form{Title: f.Title, Cancel: f.Cancel, Text: []string{"Now sign in as the user that you want to link."},
			Links: []link{{Label: "Sign in with " + name, URL: away.redirect}}}
		p := next.page()
		p.cookie = away.cookie
		return p, nil
	}
	return f, nil
}

func linkProxyForm(v *visit, me account.Visitor) (*form, error) {
	user, err := v.c.Proxy.User(v.Request)
	return &form{Title: "Link your account to the proxy", Verb: "Link",
		Text:   []string{"The proxy's user " + cmp.Or(user.Email, user.Subject) + " will be signed in to this account."},
		Fields: []field{{Name: "subject", Kind: "hidden", Value: user.Subject}},
		Do: func() (p *page, err error) {
			if v.value("subject") != user.Subject {
				return nil, fault.New(fault.Conflict, "the proxy names another user now. Open this form again")
			}
			err = v.confirmed(func() (err error) {
				p, err = v.linkOwn(me, user)
				return err
			})
			return p, err
		}}, err
}

func linkUserForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	methods, route := v.c.ssoMethods(), path("people", v.PathValue("id"), "sso")
	return &form{Title: "Link " + p.Name + " to single sign-on", Verb: "Link", Cancel: back, CLI: cli("users", "link", p.Email),
		Text: []string{"The account keeps its password and keys. Check that it belongs to the owner of its address."},
		Fields: []field{{Name: "method", Label: "Signs in with", Kind: "select", Options: methods},
			{Name: "subject", Label: "Subject", Help: "Leave empty to link whoever first signs in with the verified address " + p.Email + "."}},
		Do: func() (*page, error) {
			return done(back, p.Name+" can use single sign-on."),
				v.call(http.MethodPut, route, shape.LinkSSO{Method: v.value("method"), Subject: v.value("subject")}, nil)
		}}, cmp.Or(err, v.need(http.MethodPut, route))
}

func unlinkUserForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	route := path("people", v.PathValue("id"), "sso")
	return &form{Title: "Unlink " + p.Name + " from single sign-on", Verb: "Unlink", Danger: true, Cancel: back, CLI: cli("users", "unlink", p.Email),
		Text: []string{"This ends their single sign-on sessions and removes the roles that their groups gave."},
		Do:   v.sending(http.MethodDelete, route, done(back, p.Name+" is unlinked.")),
	}, cmp.Or(err, v.need(http.MethodDelete, route))
}
