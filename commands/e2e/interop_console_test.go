//go:build interop

package e2e

import (
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sweep"
)

// TestInteropConsolePages shows pages to a browser: none may write to its console, ask another host, scroll sideways, offend axe
// or need scripts.
func TestInteropConsolePages(t *testing.T) {
	t.Parallel()
	chromium, known := browser.Start(t), browser.Markup{}
	ways := []string{directly, prefixStripped, prefixKept}
	for i, data := range []string{"full", "empty", "hostile"} {
		for j, way := range ways {
			if i != j && !sweep.IsLong() {
				continue
			}
			if data == "hostile" && way == prefixStripped {
				way = prefixCutOff
			}
			t.Run(data+"/"+way, func(t *testing.T) {
				s := newConsoleSite(t, chromium, way)
				s.shop.Fill(data)
				if sweep.IsLong() {
					s.lookAtEveryPage(t, i == j)
				} else {
					s.lookAtNovelPages(t, known, data == "hostile")
				}
			})
		}
	}
}

func (s *consoleSite) tour(t *testing.T, role string) []*browser.Page {
	pages := s.visitor(role).Tour()
	for _, fault := range browser.Faults(pages) {
		t.Error(fault)
	}
	return pages
}

func (s *consoleSite) show(t *testing.T, script, role string, pages []*browser.Page, axe bool) {
	if len(pages) == 0 {
		return
	}
	paths := slices.Sorted(maps.Values(browser.Distinct(pages, (*browser.Page).Name)))
	t.Logf("%s as %s: %d pages", script, role, len(paths))
	s.play(t, script, map[string]any{"cookies": s.visitor(role).Cookies(), "paths": paths, "axe": axe}, nil)
}

// lookAtEveryPage can leave axe out, since a proxy changes nothing that it sees.
func (s *consoleSite) lookAtEveryPage(t *testing.T, axe bool) {
	for _, role := range browser.Roles(s.shop) {
		t.Run(role, func(t *testing.T) {
			pages := s.tour(t, role)
			s.show(t, "pages.js#look", role, pages, axe)
			s.show(t, "pages.js#readWithoutScripts", role, pages, false)
		})
	}
}

// lookAtNovelPages gives axe each kind of markup once. Hostile text changes no markup but may burst any, so it is measured in all.
func (s *consoleSite) lookAtNovelPages(t *testing.T, known browser.Markup, hostile bool) {
	first := browser.Roles(s.shop)[0]
	if hostile {
		s.show(t, "pages.js#look", first, browser.Markup{}.Novel(s.tour(t, first)), false)
		return
	}
	for _, role := range []string{first, "viewer", "stranger"} {
		pages := known.Novel(s.tour(t, role))
		s.show(t, "pages.js#look", role, pages, true)
		s.show(t, "pages.js#readWithoutScripts", role, pages[:min(len(pages), 10)], false) // the first have most of it
	}
}

// TestInteropConsoleScenes plays what people do and what happens to them. A link after its time is in TestFirstRun, which has a
// clock to move.
func TestInteropConsoleScenes(t *testing.T) {
	t.Parallel()
	chromium := browser.Start(t)
	for _, way := range []string{directly, prefixStripped, prefixKept} {
		t.Run(way, func(t *testing.T) {
			s := newConsoleSite(t, chromium, way)
			whole := way == directly || sweep.IsLong()
			given := map[string]any{"whole": whole, "elsewhere": s.formElsewhere(s.base + "/out")}
			play := func(scripts ...string) {
				for _, script := range scripts {
					t.Run(script, func(t *testing.T) { s.play(t, script, given, nil) })
				}
			}
			play("access.js#firstRun")
			s.shop.FillTasks()
			if way == directly { // a browser keeps no files of a host whose certificate it does not trust
				play("budgets.js#requests")
			}
			if whole {
				s.shop.FillRooms()
				play("phone.js#contentFirst", "pages.js#overlays", "pages.js#formsWithoutScripts", "retry.js#byKeyboard", "tasks.js#runAndSchedule",
					"access.js#keyRevoked", "access.js#rightsTakenAway", "access.js#otherOrigin",
					"live.js#sevenTabs", "live.js#updatesDisturbNothing", "live.js#backAndForward",
					"leftovers.js#ticks", "leftovers.js#choicesAndDrafts", "live.js#silent", "live.js#restored")
			}
			if whole || way == prefixKept { // nginx answers for the dead server
				if !whole {
					s.shop.FillRooms()
				}
				s.playRooms(t, whole)
				play("live.js#killed")
			}
			play("retry.js#doubleClick")
			if whole {
				t.Run("archive", s.playArchive)
			}
		})
	}
}

// formElsewhere serves a form that is sent to action, at another port of the console's host, and returns its origin.
func (s *consoleSite) formElsewhere(action string) string {
	other := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><form method="post" action="%s"><input name="anything"></form>`, action)
	}))
	s.t.Cleanup(other.Close)
	if s.transport == nil {
		other.Start()
		return other.URL
	}
	other.Config.ErrorLog = log.New(io.Discard, "", 0) // a browser first hangs up on an unknown certificate
	other.StartTLS()
	return strings.Replace(other.URL, "127.0.0.1", "localhost", 1)
}
