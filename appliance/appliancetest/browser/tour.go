package browser

import (
	"net/http"
	"net/url"
	"testing"

	"signalbox/appliance/appliancetest/sample"
)

// Roles are the kinds of visitor that the shop can have, those who see most first: its people, the holder of a one-time link,
// an API key of each role, and a stranger.
func Roles(shop *sample.Shop) []string {
	roles := []string{"local", "admin", "operator", "viewer", "auditor", "stranger"}
	if shop.HasPeople {
		return append([]string{"ada", "mia", "ben"}, roles...)
	}
	return roles
}

// Enter returns a visitor who has signed in as one of the Roles at base, which ends in /console. transport may be nil.
func Enter(t testing.TB, shop *sample.Shop, base string, transport *http.Transport, role string) *Visitor {
	t.Helper()
	v := newVisitor(t, base, transport)
	v.role = role
	switch role {
	case "stranger":
		return v
	case "local":
		return v.enter("/in/link", url.Values{"code": {shop.Link()}})
	case "ada", "mia", "ben":
		return v.enter("/in", url.Values{"email": {role + "@shop.example"}, "password": {sample.Password}})
	}
	return v.enter("/in/key", url.Values{"key": {shop.Key(role)}})
}

// unlinked are the pages that people come to by typing or by sending a form, for a role that can open them.
var unlinked = map[string][]string{
	"stranger": {"", "/in/code", "/in/accept"},
	"ada":      {"/account/keys", "/account/two-factor/off", "/account/recovery-codes", "/sessions/end-others", "/mentions/off", "/p/default/tasks/" + sample.TaskID},
	"local":    {"/account/new", "/in/done", "/out", "/search?q=bil"},
}

// Tour returns every page that the visitor can reach.
func (v *Visitor) Tour() []*Page {
	v.t.Helper()
	return v.crawl(append([]string{"/"}, unlinked[v.role]...))
}
