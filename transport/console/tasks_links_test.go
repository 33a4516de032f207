package console_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestFiguresOpenTheTasksTheyCount reports all tasks late, so that none was first seen when it finished.
func TestFiguresOpenTheTasksTheyCount(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now().Truncate(time.Hour)))
	v := signedIn(t, s, "operator")
	d := deploy(t, s, s.Mint("web").Config)
	var events []agentclient.Event
	for i := 4300; i > 0; i-- {
		kind := []string{"failed", "retried", "revoked", "succeeded"}[min(i%11, 3)]
		end := d.ended(kind, fmt.Sprint("job", i%2), fmt.Sprint(i%3, "@vm"), time.Duration(i)*time.Minute)
		start := end
		start.ID, start.Kind, start.OccurredAt = uuid.New(), "task.started", end.OccurredAt.Add(-time.Second)
		events = append(events, start, end)
	}
	for batch := range slices.Chunk(events, 100) {
		d.report(batch...)
	}
	d.consumes("0@vm", 1)
	s.Eventually("a segment is indexed", func() bool {
		s.Clock.Advance(time.Second)
		return s.Count(`SELECT count(*) FROM task_segments WHERE state = 'indexed'`) > 0
	})
	var groups shape.Page[shape.Failure]
	s.Do("GET", "/projects/default/failures", nil, http.StatusOK, &groups)
	var workers []shape.Named
	s.Do("GET", "/projects/default/workers", nil, http.StatusOK, &workers)

	links := regexp.MustCompile(`(?s)href="[^"]*(/p/default/tasks\?[^"]+)"(>.*?</a>)`)
	figure := regexp.MustCompile(`>([0-9,]+)(<| tasks| failed| succeeded)`)
	const pastDay = "trends?since=60h&until=36h&by="
	for _, page := range []string{pastDay + "task", pastDay + "queue", pastDay + "worker", pastDay + "task&name=job1", "overview", "queues",
		"workers", "workers/" + workers[0].ID, "failures/" + groups.Items[0].ID} {
		followed := 0
		for _, link := range links.FindAllStringSubmatch(v.get("/p/default/"+page).html, -1) {
			url, n := html.UnescapeString(link[1]), figure.FindStringSubmatch(link[2])
			if n == nil || n[1] == "0" || strings.Contains(url, "state=started") { // workers report that figure themselves
				continue
			}
			total := "All "
			switch {
			case strings.Contains(url, "state=success"):
				total = "Success "
			case strings.Contains(url, "state=failure"):
				total = "Failure "
				v.get(strings.Replace(url, "tasks?", "bulk-retries/new?", 1)).shows("Retry " + n[1] + " task")
			}
			v.get(url).shows(total+n[1]+" ").lacks("Counted back to", "Searched back to")
			followed++
		}
		if followed < 2 {
			t.Errorf("%s has %d linked figures", page, followed)
		}
	}
}
