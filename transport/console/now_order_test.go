package console_test

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/api/shape"
)

// inOrder wants the texts one after the other.
func (p seen) inOrder(texts ...string) seen {
	p.t.Helper()
	rest := p.shows().text()
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			p.t.Fatalf("%s lacks %q at its place: %.3000s", p.path, text, p.text())
		}
	}
	return p
}

func TestOverviewOfABadDay(t *testing.T) {
	t.Parallel()
	s, shop := sample.Start(t)
	shop.FillTasks()
	shop.FillFailures()
	v := signedIn(t, s, "operator")
	v.get("/").inOrder("Workers", "1 without a worker", "Throughput", "Failure rate", "Outages", "Queue search has no worker",
		"crm.sync_contact fails", "billing.charge fails", "shipping.buy_label fails", "shop.webhook fails", "tax.quote fails",
		"orders.notify_warehouse has stopped failing", "not done",
		"succeeded 12 times since", "1–5 of 20 failing, 2 no longer failing", "Next").
		lacks("mail.send_receipt", "reports.export_orders") // the sixth, and one that recovered yesterday
	v.get("/?page=2").shows("mail.send_receipt fails", "6–10 of 20", "Previous").lacks("billing.charge", "has stopped failing")
	v.get("/?page=9").shows("16–20 of 20").lacks("Previous Next")
	v.get("/p/default/failures").shows("orders.notify_warehouse", "reports.export_orders")
	v.get("/p/staging/overview").inOrder("1 other project", "Shop", "1 without a worker", "Outages").lacks("Throughput")

	// The newest group does not push a heavier one out, and a cut list says so.
	shop.Report("orders.notify_warehouse", "failure", "again")
	v.get("/").shows("of 21 failing, 1 no longer failing", "orders.notify_warehouse fails").lacks("has stopped failing")
	v.get("/?page=4").shows("For the other 1, see: All failures")
}

func TestSideBarFoldsAndCounts(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "viewer")
	wantFolded := func(path, want string) {
		t.Helper()
		_, side, _ := strings.Cut(v.get(path).html, `<nav id="side"`)
		side, _, _ = strings.Cut(side, "</nav>")
		var folded []string
		for _, m := range regexp.MustCompile(`<details><summary>([^<]+)`).FindAllStringSubmatch(side, -1) {
			folded = append(folded, m[1])
		}
		if got := strings.Join(folded, ", "); got != want {
			t.Errorf("%s folds %q, want %q", path, got, want)
		}
	}
	wantFolded("/", "Task queues, Rooms, Archive")
	wantFolded("/daemons", "Task queues, Rooms")
	s.Room("plaza")
	wantFolded("/", "Task queues, Archive")
	web := s.Mint("web")
	wantFolded("/", "Archive")

	tab := v.follow(v.get("/rooms"))
	tab.until("event: ping")
	uploadEvents(t, web, "task.failed", "first", "second")
	tab.until(`id="count-failures" class="count"> 2<`)

	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "narrow", "role": "viewer", "scopes": []string{"projects:read", "workers:read"}}, 201, &key)
	if html := signedInWithKey(t, s, key.Token).get("/").shows().html; !strings.Contains(html, "count-workers") || strings.Contains(html, "count-failures") {
		t.Errorf("a key for workers sees %s", html)
	}
	var status shape.Status
	if s.Do("GET", "/status", nil, 200, &status); *status.Projects[0].OpenFailures != 2 || status.Failures.Failing != 2 {
		t.Errorf("%+v", status)
	}
}

func TestConnectAWorkerLeadsWithTheLines(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	signedIn(t, s, "admin").post("/p/default/agents/new", "name", "web", "address", s.URL()).
		inOrder("export Z4J_TOKEN=", "Waiting for web to connect", "export Z4J_TOKEN=", "work only on the machine")
}
