package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"signalbox/appliance/access/account"
	"signalbox/transport/api/userkeys"
)

// offerKeys adds a user's keys to a form, each with a box to revoke it. The function that it returns revokes those that are
// ticked and says how many, "" for none, and where to review what they set up, "" for nothing.
func (v *visit) offerKeys(f *form, user string) (revoke func() (said, setups string, err error), err error) {
	l, err := userkeys.Of(user, func(path string, query url.Values, out any) error { return v.get(withQuery(path, query), out) })
	if err != nil {
		return nil, err
	}
	boxes := field{Name: "revoke", Label: "Keys to revoke now", Kind: "checkboxes",
		Help: "Keys keep working after a password reset. Revoking an API key also revokes the keys created with it."}
	for _, k := range l.Keys {
		facts := "Created " + v.localTime(k.CreatedAt)
		if k.LastUsedAt != nil {
			facts += ", last used " + v.localTime(*k.LastUsedAt)
		}
		boxes.Options = append(boxes.Options, option{Value: k.ID, Label: k.Label(), Help: facts})
	}
	if len(l.Keys) > 0 {
		f.Fields = append(f.Fields, boxes)
	}
	var agents []string
	for _, a := range l.RoomAgents {
		agents = append(agents, a.Name)
	}
	if len(agents) > 0 {
		f.Text = append(f.Text, "The account owns "+count(len(agents), "room agent")+", whose keys keep working: "+
			clip(300, strings.Join(agents, ", "))+". Replace a key with "+cli("roomagents", "rotate", "NAME")+".")
	}
	for _, gap := range l.Gaps {
		f.Text = append(f.Text, sentence(gap))
	}
	return func() (string, string, error) {
		ticked := slices.DeleteFunc(slices.Clone(l.Keys), func(k userkeys.Key) bool { return !slices.Contains(v.PostForm["revoke"], k.ID) })
		if len(ticked) == 0 {
			return "", "", nil
		}
		err := userkeys.Revoke(ticked, v.who.ID, func(path string) error { return v.call(http.MethodDelete, path, nil, nil) })
		return "Revoked " + count(len(ticked), "key") + ".", v.setupsOfKeys(ticked, f.Cancel), err
	}, nil
}

// reviewKeysRoute follows a new password. It comes afterwards, so that the list is complete, with the other sessions ended, and is
// not shown to somebody who holds only a link. An account without keys goes straight on.
func reviewKeysRoute() route {
	rt := dialog("/account/keys", reviewKeysForm)
	get := rt.get
	rt.get = func(v *visit) (*page, error) {
		p, err := get(v)
		if err != nil {
			return nil, err
		}
		if f := p.Data.(*form); len(f.Fields)+len(f.Text) == 0 {
			return goTo(f.Cancel), nil
		}
		return p, nil
	}
	return rt
}

func reviewKeysForm(v *visit) (*form, error) {
	if v.who.ID != v.who.PersonID.String() {
		return nil, account.ErrNoAccount
	}
	f := &form{Title: "Review your keys", Cancel: cmp.Or(v.wanted(), v.url("account")), CLI: cli("apikeys", "list")}
	revoke, err := v.offerKeys(f, v.who.ID)
	if len(f.Fields) > 0 {
		f.Verb, f.Danger = "Revoke selected keys", true
		f.Text = slices.Insert(f.Text, 0, "If somebody else may have used your account, revoke every key that you do not recognize.")
	}
	f.Do = func() (*page, error) {
		revoked, setups, err := revoke()
		return done(cmp.Or(setups, f.Cancel), cmp.Or(revoked, "No key was revoked.")), err
	}
	return f, err
}
