package policy

import (
	"strings"
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// absentAt records what a daemon has found out about its copy of the film. One that lacks files is still listed.
func (s *scene) absentAt(no int64, state copies.AbsentState) {
	s.absent[s.film.Key] = append(s.absent[s.film.Key], copies.Absence{DaemonNo: no, ResourceID: "film", Name: "film", State: state})
	if state == copies.Lacking {
		s.film.At(no).Complete = false
	} else if s.lose(no); len(s.film.Copies) == 0 {
		s.contents = nil
	}
}

func moveOutside(x *copies.Copy) {
	x.Complete, x.Summary.ContentRootId, x.Summary.Seeding = false, "", &pb.SeedingFacts{}
}

// The film was copied to attic a minute ago, and no third daemon may take a copy.
func TestPlanNamesAbsentCopies(t *testing.T) {
	for _, c := range []struct {
		name string
		set  func(*scene)
		want string // empty: the film is not covered
	}{
		{"gone at the target", func(s *scene) { s.absentAt(attic, copies.Gone) }, "unmet - its files are gone from attic: the copy at attic is made again"},
		{"removed from its client", func(s *scene) { s.absentAt(attic, copies.NotListed) }, "unmet - attic no longer lists it"},
		{"and made again", func(s *scene) { s.absentAt(attic, copies.Gone); s.now = s.now.Add(settling) }, "due transfer box>attic"},
		{"not checked yet", func(s *scene) { s.absentAt(attic, "") }, "waiting - daemon attic has yet to list"},
		{"an older copy elsewhere", func(s *scene) { s.absentAt(attic, copies.Gone); s.absent[s.film.Key][0].ResourceID = "old" }, "waiting -"},

		{"lost", func(s *scene) { s.absentAt(attic, copies.Gone); s.absentAt(box, copies.Gone) },
			"unmet - its files are gone from attic; its files are gone from box: no copy is left"},
		{"lost and dismissed", func(s *scene) { s.contents = nil }, ""},
		{"lost after a slow check", func(s *scene) {
			s.absentAt(attic, "")
			s.absentAt(box, "")
			s.track(s.policies[0])
			s.absent[s.film.Key][0].State = copies.Gone
		}, "unmet - its files are gone from attic: no copy"},
		{"gone at the target while the source is checked", func(s *scene) {
			s.absentAt(attic, copies.Gone)
			s.absentAt(box, "")
			s.absent[s.film.Key][1].Checking = true
		}, "waiting - daemon box no longer lists it, and is checking its disk"},
		{"checked everywhere", func(s *scene) {
			s.attempts = nil
			for i, no := range []int64{attic, box} {
				s.absentAt(no, "")
				s.absent[s.film.Key][i].Checking = true
			}
		}, "waiting - daemon attic no longer lists it, and is checking its disk"},

		{"resized at the source", func(s *scene) { s.absentAt(box, copies.Lacking) }, "unmet - files are missing or resized at box: 1 of 2 copies"},
		{"and dismissed", func(s *scene) { s.film.At(box).Complete, s.attempts = false, nil }, "unmet - the copy at box is incomplete: 1 of 2 copies"},
		{"resized everywhere", func(s *scene) { s.absentAt(box, copies.Lacking); s.absentAt(attic, copies.Lacking) }, "unmet - files are missing"},

		{"its client looks elsewhere", func(s *scene) {
			s.absentAt(attic, copies.Lacking)
			s.absent[s.film.Key][0].Cause, s.film.At(attic).Summary.BackendState = copies.OtherFolder, pb.BackendState_BACKEND_STATE_DOWNLOADING
		}, "unmet - the torrent client at attic now looks for it in another folder: stop the torrent"},

		{"the source left the roots", func(s *scene) { moveOutside(s.film.At(box)) }, "unmet - at box it lies outside the content roots"},
		{"and its category", func(s *scene) { moveOutside(s.film.At(box)); s.rule.Selection.Categories = []string{"tv"} }, ""},
		{"a third daemon takes it", func(s *scene) { moveOutside(s.film.At(box)); s.rule.To = at(cellar) }, "due transfer attic>cellar"},
		{"the copy left the roots", func(s *scene) { moveOutside(s.film.At(attic)); s.attempts = nil }, "unmet - at attic it lies outside the content roots"},
	} {
		s, got := newScene(), ""
		s.members, s.absent, s.rule.To, s.film.Identity.InfohashV1 = map[heldKey]member{}, map[string][]copies.Absence{}, at(attic), "ab"
		s.asTorrent()
		s.copied(attic)
		s.attempts[s.film.Key] = []attempt{{key: s.film.Key, policyNo: 1, operation: transfer, sourceNo: box, targetNo: attic, resourceID: "film",
			state: batch.Done, jobNo: 1, endedAt: s.now.Add(-time.Minute)}}
		s.track(s.policies[0])
		c.set(s)
		s.track(s.policies[0])
		for _, d := range s.plan(s.policies[0]).Decisions {
			got += string(d.Verdict) + " " + stepText(d) + " " + d.Why
		}
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestBitRotIsNotCalledMissingFiles(t *testing.T) {
	s := newScene()
	s.asTorrent()
	x := s.copied(attic)
	x.Complete, x.Damaged = false, 1
	s.absent = map[string][]copies.Absence{s.film.Key: {{DaemonNo: attic, ResourceID: x.ResourceID, State: copies.Lacking}}}
	s.rule.To = at(attic)
	if d := s.planner(s.policies[0]).decide(s.film); !strings.HasPrefix(d.Why, "the copy at attic is corrupt") {
		t.Errorf("got %q", d.Why)
	}
}
