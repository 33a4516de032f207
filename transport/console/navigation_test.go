package console_test

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

// navigationLinks returns the addresses in the <nav> with an id, and the current one.
func (p seen) navigationLinks(id string) (all []string, current string) {
	_, nav, _ := strings.Cut(p.html, `<nav id="`+id+`"`)
	nav, _, _ = strings.Cut(nav, "</nav>")
	for _, m := range regexp.MustCompile(`<a href="/console([^"]*)"( aria-current)?`).FindAllStringSubmatch(nav, -1) {
		all = append(all, m[1])
		if m[2] != "" {
			current = m[1]
		}
	}
	return all, current
}

func TestPagesThatBelongTogetherShareAnEntry(t *testing.T) {
	t.Parallel()
	ada := adminAccount(t, appliancetest.Start(t), "ada@example.org")
	if side, _ := ada.get("/").navigationLinks("side"); len(side) != 21 {
		t.Errorf("%d entries: %q", len(side), side)
	}
	for _, group := range []string{"/p/default/commands /p/default/waiting /p/default/bulk-retries", "/p/default/workers /p/default/agents",
		"/jobs /batches", "/copies /scrubs", "/daemons /routes", "/people /p/default/members", "/system /audit"} {
		pages := strings.Fields(group)
		for _, path := range pages {
			page := ada.get(path).shows()
			related, current := page.navigationLinks("related")
			_, entry := page.navigationLinks("side")
			if strings.Join(related, " ") != group || current != path || entry != pages[0] {
				t.Errorf("%s is %q among %q, under %q", path, current, related, entry)
			}
		}
	}
	ada.get("/search?q=scrubs").shows("Scrubs Page")
}

func TestAnEntryLeadsToThePageThatTheRoleMayOpen(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Do("POST", "/projects/default/memberships", map[string]any{"person": newAccount(s, "ben@example.org"), "role": "admin"}, 200, nil)
	page := signedInAs(t, s, "ben@example.org", goodPassword).get("/p/default/audit").shows()
	related, _ := page.navigationLinks("related")
	if _, entry := page.navigationLinks("side"); entry != "/p/default/audit" || related != nil {
		t.Errorf("the entry is %q, with %q", entry, related)
	}
}

func TestAUserOfRoomsSeesNothingOfTaskQueues(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Room("plaza")
	admin := signedIn(t, s, "admin")
	hasProjectMenu := func(path string) bool { return strings.Contains(admin.get(path).html, ">All projects<") }
	admin.get("/system").lacks("online in all projects")
	if hasProjectMenu("/rooms") || !hasProjectMenu("/p/default/tasks") {
		t.Error("the project menu belongs to task queues")
	}
	s.Mint("web")
	admin.get("/system").shows("online in all projects")
	if !hasProjectMenu("/rooms") {
		t.Error("no project menu although a project is in use")
	}
}

func TestDisasterRecoveryWaitsForSomethingToLose(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(*testing.T, *appliancetest.Server){
		"agent":      func(_ *testing.T, s *appliancetest.Server) { s.Mint("web") },
		"room":       func(_ *testing.T, s *appliancetest.Server) { s.Room("plaza") },
		"room agent": func(_ *testing.T, s *appliancetest.Server) { s.RoomAgent("bot") },
		"daemon": func(t *testing.T, s *appliancetest.Server) {
			appliancetest.NewMachine(t, s.URL(), s.Config.DataDir, "nas").Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t)
			ada := adminAccount(t, s, "ada@example.org")
			ada.get("/").shows().lacks("Disaster recovery")
			ada.get("/system").shows().lacks("Disaster recovery")
			use(t, s)
			ada.get("/").shows("Disaster recovery")
			ada.get("/system").shows("Disaster recovery")
		})
	}
}
