package policy

import (
	"strings"
	"testing"
)

func TestOneTargetDoesNotBlockAnother(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(*scene)
		want string
	}{
		{"both are fine", func(*scene) {}, "transfer box>attic"},
		{"the first is offline", func(s *scene) { s.offline(attic) }, "transfer box>cellar"},
		{"both are offline", func(s *scene) { s.offline(attic); s.offline(cellar) }, "transfer box>attic"},
		{"only the offline one is left", func(s *scene) { s.offline(attic); s.copied(cellar) }, "transfer box>attic"},
		{"a further copy is needed anyway", func(s *scene) { s.rule.On = at(attic); s.offline(attic) }, "transfer box>cellar"},
		{"no further copy is needed", func(s *scene) { s.rule.On, s.rule.Copies = at(attic), 2; s.offline(attic) }, "transfer box>attic"},
		{"no further copy is possible", func(s *scene) {
			s.rule.On, s.rule.To = at(attic), at(cellar)
			s.offline(attic)
			s.offline(cellar)
		}, "transfer box>attic"},
	} {
		s := newScene()
		s.rule.Copies, s.rule.On = 3, at(attic, cellar)
		c.set(s)
		d := s.planner(s.policies[0]).decide(s.film)
		if stepText(d) != c.want || !s.planner(s.policies[0]).admits(s.film, itemOf(d)) {
			t.Errorf("%s: got %q (%s), want %q to be admitted", c.name, stepText(d), d.Why, c.want)
		}
	}
}

func TestAnUpgradedTorrentGoesBesideTheOldOne(t *testing.T) {
	t.Run("another size", func(t *testing.T) { upgradeGoesBeside(t, 1<<20) })
	t.Run("the same size", func(t *testing.T) { upgradeGoesBeside(t, 1<<30) })
}

func upgradeGoesBeside(t *testing.T, oldBytes uint64) {
	s := newScene()
	s.asTorrent()
	old := s.content("film")
	old.Bytes, old.Identity.InfohashV1 = oldBytes, "cd"
	s.commit(s.put(old, attic))
	s.members = map[heldKey]member{{1, old.Key}: {resourceID: "old", dropped: true, fate: deleted}}
	s.rule.Copies = 1
	plan := s.plan(s.policies[0]).Decisions
	if d := plan[0]; stepText(d) != "transfer box>attic" || d.Step.Request.Destination.GetRelativeDir() != "finished/ab" {
		t.Errorf("the new one: %s, %s", stepText(d), d.Why)
	}
	if d := plan[1]; d.Verdict != Met || !strings.Contains(d.Why, "it stays at attic") {
		t.Errorf("the old one: %s, %s", d.Verdict, d.Why)
	}
}
