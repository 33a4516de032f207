package e2e

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

// ofConsole reports whether a route is the console's. Those have no rights and no audit rows of their own: they are the API's.
func ofConsole(pattern string) bool {
	return pattern == "/{$}" || strings.Contains(pattern, " /console")
}

var openToStrangers = regexp.MustCompile(`^/console(|/asset/.*|/in|/in/.*|/out)$`)

// TestEveryConsoleRouteIsGuarded wants a session, the dashboard's allowlist and, for a form, the console's own origin.
func TestEveryConsoleRouteIsGuarded(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t, configure(everyDoor))
	checked := 0
	for _, pattern := range s.Appliance().Patterns() {
		method, path, _ := strings.Cut(pattern, " ")
		if !strings.HasPrefix(path, "/console") {
			continue
		}
		checked++
		url := s.URL() + wildcard.ReplaceAllString(strings.NewReplacer("{slug}", "default", "{$}", "").Replace(path), absentID)
		knock := func(header, value string) (status int, location string) {
			req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
			must(t, err)
			req.Header.Set(header, value)
			resp, err := s.Client().Transport.RoundTrip(req)
			must(t, err)
			resp.Body.Close()
			return resp.StatusCode, resp.Header.Get("Location")
		}
		status, location := knock("X-Forwarded-For", onlyOn["dashboard"])
		if !openToStrangers.MatchString(path) && status != http.StatusUnauthorized && !strings.HasPrefix(location, "/console/in?") {
			t.Errorf("%s answers a stranger with %d", pattern, status)
		}
		if status, _ := knock("X-Forwarded-For", onlyOn["api"]); status != http.StatusForbidden {
			t.Errorf("%s answers an address off the allowlist with %d", pattern, status)
		}
		if status, _ := knock("Origin", "https://elsewhere.example"); method != http.MethodGet && status != http.StatusForbidden {
			t.Errorf("%s answers another origin with %d", pattern, status)
		}
	}
	if checked == 0 {
		t.Error("the console has no routes")
	}
}
