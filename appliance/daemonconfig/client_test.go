package daemonconfig_test

import (
	"reflect"
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
)

func TestClientRules(t *testing.T) {
	type backend = daemonconfig.Backend
	parse := func(change func(*backend)) (*daemonconfig.Config, error) {
		e := full()
		e.Client = backend{Kind: daemonconfig.QBittorrent, URL: "http://127.0.0.1:8080", User: "admin", PasswordFile: "client.password",
			Paths: []daemonconfig.PathMap{{Client: "/downloads", Local: "media"}}}
		change(&e.Client)
		return daemonconfig.Parse(daemonconfig.Render(e), "d.toml", "/etc/signalbox")
	}
	c, err := parse(func(*backend) {})
	if err != nil || c.Backend.PasswordFile != "/etc/signalbox/client.password" ||
		!reflect.DeepEqual(c.Backend.Paths, []daemonconfig.PathMap{{Client: "/downloads", Local: "/etc/signalbox/media"}}) {
		t.Fatalf("%+v, %v", c, err)
	}
	for want, change := range map[string]func(*backend){
		"backend.url: must be the http":                          func(b *backend) { b.URL = "127.0.0.1:8080" },
		"backend.url: must not hold a user":                      func(b *backend) { b.URL = "http://admin:hunter2@127.0.0.1:8080" },
		"backend.password_file: must be set with":                func(b *backend) { b.PasswordFile = "" },
		"backend.user: must be set with":                         func(b *backend) { b.User = "" },
		"backend.api_key_file: replaces user":                    func(b *backend) { b.APIKeyFile = "key" },
		"backend.api_key_file: is only for the kind qbittorrent": func(b *backend) { b.Kind, b.APIKeyFile = daemonconfig.Transmission, "key" },
		"backend.url: is only for the kind":                      func(b *backend) { b.Kind = daemonconfig.Directory },
		"backend.path 1: client must be an absolute path":        func(b *backend) { b.Paths[0].Client = "downloads" },
		"backend.path 1 local: must be set":                      func(b *backend) { b.Paths[0].Local = "" },
		"backend.path 2: maps a directory that another":          func(b *backend) { b.Paths = append(b.Paths, b.Paths[0]) },
	} {
		if _, err := parse(change); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
