package console_test

import (
	"net/http"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func TestAnEditedPolicy(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	rule := func(more ...string) []string {
		return append(more, "rule.source", r.nas.ID.String(), "rule.select.paths", "holiday", "rule.copies", "1")
	}
	at := r.post("/policies/new", rule("name", "keep")...).shows("selects nothing").path
	r.get(at+"/enable").shows("selects nothing", "Enable anyway")
	r.post(at+"/enable", "revision", "1")

	limited := rule("rule.refresh", "true", "rule.keep_versions_seconds", "90d")
	r.post(at+"/edit", limited...).is(http.StatusConflict, "could evict or expire more")
	r.post(at+"/edit", append(limited, "confirm", "true")...).shows("Saved", "keep old versions for")
	if r.s.Count(`SELECT count(*) FROM archive_policies WHERE enabled AND revision = 2`) != 1 {
		t.Error("the policy is not enabled at its second revision")
	}

	for typed, want := range map[string][]string{
		"*.tmp\nIcon\r\r\n":       {"*.tmp", "Icon\r"},
		"*.tmp\r\nIcon\r\n\r\n":   {"*.tmp", "Icon\r"}, // the same, pasted into a browser
		"Icon[\r\n]\r\n":          {"Icon[\r]"},
		"Icon␍":                   {"Icon\r"},
		"# comment\r\n a\r\nb\\ ": {" a", `b\ `},
	} {
		r.post(at+"/edit", rule("rule.ignore", typed)...)
		var p shape.ArchivePolicy
		r.s.Do("GET", "/archive/policies/keep", nil, 200, &p)
		if !slices.Equal(*p.Rule.Ignore, want) {
			t.Errorf("%q is stored as %q", typed, *p.Rule.Ignore)
		}
	}
	r.post(at+"/edit", rule("rule.ignore", "Icon␍\r\n./cache/*")...).shows("line 2 is skipped", "Ignores Icon␍")
	r.get(at + "/edit").shows("Icon␍")
}
