package console_test

import (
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

	r.post(at+"/edit", rule()...).shows("Enable keep?")
	r.get("/").shows("was disabled by an update")
	r.post(r.get(at).shows("An update has disabled").leads("Keep disabled"))
	r.get("/").lacks("was disabled by an update")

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
