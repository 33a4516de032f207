package config

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPublicURL(t *testing.T) {
	for _, c := range []struct{ text, origin, prefix, problem string }{
		{text: ""},
		{text: " HTTPS://Example.COM:443/ ", origin: "https://example.com"},
		{text: "http://[::1]:7700/tools/Signalbox/", origin: "http://[::1]:7700", prefix: "/tools/Signalbox"},
		{text: "http://nas:443/apis", origin: "http://nas:443", prefix: "/apis"},
		{text: "example.com:7700", problem: "http or https"},
		{text: "https://ben:hunter2@example.com", problem: "no user"},
		{text: "https://example.com/?", problem: "query"},
		{text: "http://0.0.0.0:7700", problem: "to listen on"},
		{text: "http://*.example.com", problem: "host name"},
		{text: "http://example.com:0", problem: "port"},
		{text: "http://example.com//a", problem: "single slashes"},
		{text: "http://example.com/a/..", problem: "single slashes"},
		{text: "http://example.com/a%2Fb", problem: "letters"},
		{text: "http://example.com/api/box", problem: "cannot begin with /api"},
		{text: "http://example.com/box/console/", problem: "without /console"},
	} {
		var s Server
		keys := bindServer(&s)
		k := keys[slices.IndexFunc(keys, func(b binding) bool { return b.Path == "server.public_url" })]
		err := k.setTOML(c.text)
		if c.problem != "" {
			if err == nil || !strings.Contains(err.Error(), c.problem) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: %v, want %q", c.text, err, c.problem)
			}
		} else if err != nil || k.check() != nil || s.PublicURL != c.origin+c.prefix || s.PublicOrigin() != c.origin || s.PathPrefix() != c.prefix {
			t.Errorf("%q: %q, %v", c.text, s.PublicURL, err)
		}
	}
}

func TestNoRouteCanBeAPrefix(t *testing.T) {
	routes, err := os.ReadFile("../e2e/testdata/rights/routes.txt")
	roots := regexp.MustCompile(`(?m)^\S+ +/(\w+)[/ ]`).FindAllSubmatch(routes, -1)
	if len(roots) == 0 {
		t.Fatalf("no routes: %v", err)
	}
	for _, m := range roots {
		if checkPublicURL("https://example.com/"+string(m[1])+"/box") == nil {
			t.Errorf("%s is missing from routeRoots", m[1])
		}
	}
}
