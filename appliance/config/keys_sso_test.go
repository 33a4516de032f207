package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestSingleSignOnSettings(t *testing.T) {
	for _, c := range []struct{ key, value, refused string }{
		{"oidc.issuer", "http://localhost:9000/realms/a/", ""},
		{"oidc.issuer", "http://auth.example.com", "oidc.issuer"},
		{"oidc.issuer", "https://id:hunter2@auth.example.com", "oidc.issuer"},
		{"oidc.issuer", "https://auth.example.com/.well-known/openid-configuration", "must end before"},
		{"sign_in.suspend_after", "45d", ""},
		{"sign_in.suspend_after", "3m", "at least 2d"},
		{"proxy_auth.groups_separator", "|", ""},
		{"oidc.groups_separator", " ", ""},
		{"oidc.groups_separator", "pipe", "one punctuation mark"},
		{"oidc.client_id", "", "oidc.client_id"},
		{"oidc.client_secret", "hunter2 ", "oidc.client_secret"},
		{"server.public_url", "", "server.public_url"},
		{"oidc.allowed_domains", "@example.com", "without @"},
		{"oidc.roles", `["cn=ops,dc=example=admin", "dev@example.com = viewer@shop"]`, ""},
		{"oidc.roles", "ops=admin@", "GROUP=ROLE"},
		{"oidc.roles", "ops=owner", "the role must be"},
		{"proxy_auth.roles", "ops=admin@shop", "the role must be"},
		{"proxy_auth.roles", "ops=viewer", "proxy_auth.groups_header"},
		{"proxy_auth.addresses", "[]", "proxy_auth.addresses"},
		{"proxy_auth.addresses", "0.0.0.0/0", "proxy_auth.shared_secret"},
		{"proxy_auth.shared_secret", "hunter2", "at least 32"},
	} {
		settings := map[string]string{"server.public_url": "https://example.com", "oidc.issuer": "https://auth.example.com",
			"oidc.client_id": "box", "proxy_auth.user_header": "Remote-User", "proxy_auth.addresses": "10.0.0.1"}
		settings[c.key] = c.value
		cfg := Default()
		var err error
		for _, b := range bind(cfg) {
			if value, ok := settings[b.Path]; ok && err == nil {
				err = b.set(value)
			}
		}
		if err == nil {
			err = cfg.Validate()
		}
		if got := fmt.Sprint(err); (err == nil) != (c.refused == "") || !strings.Contains(got, c.refused) || strings.Contains(got, "hunter2") {
			t.Errorf("%s = %s: got %s, want %q", c.key, c.value, got, c.refused)
		}
	}
}
