package sso

import (
	"encoding/json"
	"slices"
	"testing"
)

var groupShapes = []struct{ path, separator, claims, want string }{
	{"groups", "", `{"groups": ["/staff", "a,b", 7]}`, `["/staff","a,b"]`},
	{"groups", ",", `{"groups": ["a,b"]}`, `["a,b"]`},
	{"groups", "", `{"groups": "former staff,ops"}`, `["former staff,ops"]`},
	{"groups", " ", `{"groups": "staff  ops"}`, `["staff","ops"]`},
	{"realm_access.roles", "", `{"realm_access": {"roles": ["staff"]}}`, `["staff"]`},
	{"access.box.example.roles", "", `{"access": {"box.example": {"roles": ["staff"]}}}`, `["staff"]`},
	{"https://example.com/groups", "", `{"https://example.com/groups": ["staff"]}`, `["staff"]`},
	{"a.b", "", `{"a.b": ["whole"], "a": {"b": ["nested"]}}`, `["whole"]`},
	{"urn:roles", "", `{"urn:roles": {"staff": {"1": "example.com"}, "ops": true, "admin": false, "root": null}}`, `["ops","staff"]`},
	{"groups", "", `{"groups": []}`, `[]`},
	{"groups", "", `{"groups": {}}`, `[]`},
	{"groups", "", `{"groups": null}`, `null`},
	{"groups", "", `{"groups": [{"name": "staff"}]}`, `null`},
	{"groups", "", `{"_claim_names": {"groups": "src1"}}`, `null`},
	{"a.b", "", `{"a": ["b"]}`, `null`},
}

func TestGroupShapes(t *testing.T) {
	for _, c := range groupShapes {
		var stated claims
		err := json.Unmarshal([]byte(c.claims), &stated)
		got, _ := json.Marshal(stated.groups(c.path, c.separator))
		if err != nil || string(got) != c.want {
			t.Errorf("%s in %s: %s, want %s (%v)", c.path, c.claims, got, c.want, err)
		}
	}
}

// Every name that a refusal lists works as groups_claim.
func FuzzClaimPaths(f *testing.F) {
	for _, c := range groupShapes {
		f.Add(c.path, c.separator, c.claims)
	}
	f.Fuzz(func(t *testing.T, path, separator, text string) {
		var stated claims
		_ = json.Unmarshal([]byte(text), &stated)
		stated.groups(path, separator)
		if slices.ContainsFunc(stated.names(), func(name string) bool { return stated.find(name) == nil }) {
			t.Errorf("one of %q leads nowhere", stated.names())
		}
	})
}
