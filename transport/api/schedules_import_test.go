package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestScheduleImportsOfThePublishedClients(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(o *Options) { o.DefaultPage, o.MaxPage = 10, 10 })
	const base = "/projects/one/schedules"
	entry := func(name, kind, expression, more string) string {
		return fmt.Sprintf(`{"name":%q,"kind":%q,"expression":%q,"source_hash":%[3]q,"engine":"celery","task_name":"a.b","queue":null,`+
			`"is_enabled":true%s}`, name, kind, expression, more)
	}
	replace := func(entries ...string) string {
		return `{"mode":"replace_for_source","source_filter":"declarative:django","schedules":[` + strings.Join(entries, ",") + `]}`
	}
	post := func(verb, body string, status int, want string) {
		t.Helper()
		if r := g.do(g.admin, "POST", base+verb, body); r.status != status || !strings.Contains(r.body, want) {
			t.Errorf("%s %s: %d %s, want %d %s", verb, body, r.status, r.body, status, want)
		}
	}
	stored := func(want ...string) []shape.Schedule {
		t.Helper()
		var page shape.Page[shape.Schedule]
		g.ok(200, "GET", base, "", &page)
		got := each(page.Items, func(s *shape.Schedule) string {
			return fmt.Sprintf("%s: %s %s %s", s.Name, s.Scheduler, s.Expression, s.DayRule)
		})
		if !slices.Equal(got, want) {
			t.Fatalf("stored are %q, want %q", got, want)
		}
		return page.Items
	}
	set := replace(entry("a", "cron", "5 4 * * * 30", `,"scheduler":"z4j-scheduler"`), entry("b", "cron", "0 9 1,2,3,4,5,6,7 1,7 1", ""),
		entry("c", "one_shot", "2999-01-01T00:00Z", ""), entry("d", "interval", "30", `,"scheduler":"beat"`))
	post(":diff", set, 200, `"unchanged":0,"insert":4,"update":0,"delete":0`)
	stored()
	post(":import", set, 200, `"unchanged":0,"inserted":4,"updated":0,"deleted":0,"failed":0,"errors":{}`)
	post(":import", set, 200, "No agent of the project lists the scheduler beat")
	rows := stored("a: signalbox 30 5 4 * * * either", "b: signalbox 0 9 1,2,3,4,5,6,7 1,7 1 both", "c: signalbox 2999-01-01T00:00Z either",
		"d: beat 30 either")

	// The next start of the application undoes nothing that an operator has set.
	g.ok(200, "PATCH", base+"/"+rows[0].ID, `{"is_enabled":false,"catch_up":"skip","day_rule":"both"}`, &rows[0])
	post(":import", set, 200, `"unchanged":4`)

	// A bad schedule fails alone, and nothing is pruned until it is mended.
	changed := entry("a", "cron", "0 9 13 * 5", "")
	set = replace(changed, entry("sun", "solar", "sunset:52:13", ""))
	post(":diff", set, 422, "schedules[1].kind")
	post(":import", set, 200, `"updated":1,"deleted":0,"failed":1,"errors":{"1":"sun: schedules[1].kind`)
	post(":import", replace(changed), 200, `"deleted":3`)

	imported := func(name, slug, source string) string {
		return `{"schedules":[` + entry(name, "cron", "0 9 13 8 5", `,"project_slug":"`+slug+`","source":"`+source+`"`) + `]}`
	}
	post(":import", imported("e", "one", "imported_celerybeat"), 200, "both match, as in Celery")
	post(":import", imported("f", "one", "imported_cron"), 200, "either matches, as in crontab")
	post(":import", imported("a", "one", "imported_cron"), 200, "--source imported_cron")
	post(":import", imported("g", "two", "imported_cron"), 422, "schedules[0].project_slug")
	post(":import", `{"mode":"replace_for_source","schedules":[]}`, 422, "source_filter: is required")
	post(":import", `{"mode":"replace","schedules":[]}`, 422, "mode: must be")
	post(":import", `{"prune":true,"schedules":[]}`, 422, "source: must")
	post(":import", `{"schedules":7}`, 422, "schedules: must be a list")
	stored("a: signalbox 0 9 13 * 5 either", "e: signalbox 0 9 13 8 5 both", "f: signalbox 0 9 13 8 5 either")
}

func TestAnImportDoesNotRunWhatAnotherSchedulerMayRun(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(o *Options) { o.DefaultPage, o.MaxPage = 10, 10 })
	const base = "/projects/one/schedules"
	entry := func(name, more string) string {
		return `{"name":"` + name + `","kind":"cron","expression":"0 9 * * *","engine":"celery","task_name":"a.b","is_enabled":true,` + more + `}`
	}
	g.ok(201, "POST", base, entry("beats", `"scheduler":"celery-beat","args":[1]`), nil)
	importAll := func(want ...string) (page shape.Page[shape.Schedule]) {
		t.Helper()
		g.ok(200, "POST", base+":import", `{"source":"git","schedules":[`+entry("twin", `"args":[1]`)+`,`+entry("new", `"args":[2]`)+`]}`, nil)
		g.ok(200, "POST", base+":import", `{"schedules":[`+entry("copy", `"project_slug":"one","source":"imported_cron"`)+`]}`, nil)
		g.ok(200, "GET", base, "", &page)
		got := each(page.Items, func(s *shape.Schedule) string { return fmt.Sprint(s.Name, " ", s.IsEnabled, s.DisabledReason != nil) })
		if !slices.Equal(got, want) {
			t.Fatalf("stored are %q, want %q", got, want)
		}
		return page
	}
	held := []string{"beats true false", "copy false true", "new true false", "twin false true"}
	importAll(held...)
	for _, s := range importAll(held...).Items {
		if !s.IsEnabled {
			g.ok(200, "POST", base+"/"+s.ID+"/enable", "", nil)
		}
	}
	importAll("beats true false", "copy true false", "new true false", "twin true false")
}
