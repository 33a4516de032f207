package policy

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

func selects(x *copies.Copy, files ...uint32) {
	x.Summary.PartialSelection, x.Summary.Selection = true, archive.Indices(files...).Message()
}

func downloads(x *copies.Copy) {
	x.Complete, x.Summary.BackendState = false, pb.BackendState_BACKEND_STATE_DOWNLOADING
}

// drop takes the film from its source, after the policy has seen it there and made a copy.
func (s *scene) drop(meanwhile func()) {
	s.members = map[heldKey]member{}
	s.copied(attic)
	s.track(s.policies[0])
	s.lose(box)
	meanwhile()
	s.track(s.policies[0])
}

func TestPoliciesProtectWhatThereIs(t *testing.T) {
	hashing := func(s *scene) {
		s.unhashed = map[int64]inventory.Unhashed{box: {Named: []*pb.ResourceSummary{{Resource: &pb.ResourceRef{ResourceId: "film"}}}}}
	}
	for _, c := range []struct {
		name string
		set  func(*scene)
		want string // empty: the film is not covered
	}{
		{"a selection", func(s *scene) { selects(s.film.At(box), 0, 2) }, "due transfer box>attic"},
		{"the same selection", func(s *scene) { selects(s.film.At(box), 0, 2); selects(s.copied(attic), 0, 2) }, "met - 2 copies of the selected files"},
		{"a whole copy holds it", func(s *scene) { selects(s.film.At(box), 0); s.copied(attic) }, "met - 2 copies"},
		{"another selection does not", func(s *scene) { selects(s.film.At(box), 0, 1); selects(s.copied(attic), 0, 2) }, "due transfer box>attic"},
		{"more selected right after the copy", func(s *scene) {
			selects(s.film.At(box), 0, 1)
			selects(s.copied(attic), 0)
			s.tried(transfer, attic, batch.Done, time.Minute)
			s.rule.To = at(attic)
		}, "due transfer box>attic"},
		{"the extended copy is not listed yet", func(s *scene) {
			s.asTorrent()
			selects(s.film.At(box), 0, 1)
			selects(s.copied(attic), 0)
			s.tried(transfer, attic, batch.Done, time.Minute)
			s.attempts[s.film.Key][0].selection = "files 0-1"
		}, "waiting - daemon attic has yet to list it"},
		{"a selection is never evicted", func(s *scene) { s.ripe(); selects(s.film.At(box), 0) }, "met - 3 copies of the selected files; the source stays"},
		{"and frees no whole source", func(s *scene) { s.ripe(); selects(s.film.At(cellar), 0); s.rule.To = at(shed) }, "due transfer box>shed"},
		{"nor stands in for one", func(s *scene) { s.ripe(); s.giveUp(box); selects(s.film.At(attic), 0); selects(s.film.At(cellar), 0) },
			"unmet - its source was evicted, and no copy is complete"},
		{"a daemon that does not say which", func(s *scene) { x := s.film.At(box); x.Complete, x.Summary.PartialSelection = false, true }, "unmet - only some files"},

		{"excluded from a group", func(s *scene) {
			twin := s.content("twin")
			s.film.At(box).Members = []copies.Member{{Content: twin, Copy: s.put(twin, box)}}
			s.rule.Selection.Exclude = []string{"film"}
		}, ""},

		{"downloading beside a copy", func(s *scene) { downloads(s.film.At(box)); s.copied(attic); s.rule.To = at(attic) }, "waiting - box has not finished"},
		{"the target downloads it", func(s *scene) { downloads(s.put(s.film, attic)) }, "waiting - attic is downloading it"},

		{"dropped", func(s *scene) { s.drop(func() {}) }, "due transfer attic>cellar"},
		{"right after its copy", func(s *scene) { s.drop(func() { s.tried(transfer, attic, batch.Done, time.Minute) }) }, "due transfer attic>cellar"},
		{"never back to the source", func(s *scene) { s.drop(func() { s.rule.To = at(attic) }) }, "unmet - box no longer has it: 1 of 2 copies"},
		{"not before a full inventory", func(s *scene) { s.drop(func() { s.now = s.now.Add(time.Second) }) }, ""},
		{"a torrent at once", func(s *scene) { s.film.Identity.InfohashV1 = "ab"; s.drop(func() { s.now = s.now.Add(time.Second) }) }, "due transfer attic>cellar"},
		{"being hashed", func(s *scene) { s.drop(func() { hashing(s) }) }, ""},
		{"edited", func(s *scene) { s.drop(func() { s.put(s.content("film"), box) }) }, ""},
		{"no longer selected", func(s *scene) {
			s.drop(func() { s.put(s.film, box).Summary.RelativeDir = "other" })
			s.lose(box)
			s.track(s.policies[0])
		}, ""},
		{"seen by a dry run only", func(s *scene) { s.policies[0].Enabled = false; s.drop(func() {}) }, ""},
	} {
		s, got := newScene(), ""
		c.set(s)
		for _, d := range s.plan(s.policies[0]).Decisions {
			if d.Key != s.film.Key {
				continue
			}
			got = string(d.Verdict) + " " + stepText(d) + " " + d.Why
			if d.Step != nil && !s.planner(s.policies[0]).admits(s.film, itemOf(d)) {
				t.Errorf("%s: the step would not be admitted", c.name)
			}
		}
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSelectionsAllowNoPurge(t *testing.T) {
	s := newScene()
	s.ripe()
	s.giveUp(box)
	selects(s.film.At(attic), 0)
	selects(s.film.At(cellar), 0)
	if s.lacking(s.film.For(s.film.At(attic)), eviction{sourceNo: box, policies: []int64{1}}) == "" {
		t.Error("the only whole copy may be purged")
	}
}

func TestAdoptionLeavesTheCopyStopped(t *testing.T) {
	s := newScene()
	s.seeded()
	s.copied(attic)
	s.put(s.film, cellar)
	s.rule.LeaveStopped = true
	if r := s.plan(s.policies[0]).Decisions[0].Step.Request; r.Operation != adopt || r.Policies.GetActivation() != pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED {
		t.Errorf("request %+v", r)
	}
}
