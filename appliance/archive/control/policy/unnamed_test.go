package policy

import (
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
)

func TestCopiesAtUnnamedDaemons(t *testing.T) {
	// The film is a torrent at box and attic, and the policy wants two copies, one on attic. Routes lead to cellar, and none to shed.
	client := func(s *scene) { s.roots[cellar][0].Backend = &pb.BackendTraits{} }
	byJob := func(s *scene) { s.autoRouted = map[way]time.Time{{box, cellar}: s.now, {attic, cellar}: s.now} }
	three := func(s *scene) { s.rule.Copies = 3 }
	named := func(s *scene) { s.rule.To = at(cellar) }
	evicting := func(s *scene) { s.rule.GiveUp = &GiveUp{} }
	deleted := func(s *scene) {
		s.lose(box)
		s.members = map[heldKey]member{{1, s.film.Key}: {dropped: true}}
	}
	emptied := func(s *scene) { s.film.At(box).Complete = false }
	corrupt := func(s *scene) { s.rule.Copies, s.film.At(attic).Damaged = 1, 1 }
	oneDisk := func(s *scene) { s.film.Pairs[0].Disk = copies.Yes }
	olderRoutes := func(s *scene) { s.policies[0].CreatedAt = s.now.Add(time.Hour) }
	laterShed := func(s *scene) { s.machines[shed].JoinedAt = s.now.Add(time.Hour) }
	otherPolicy := func(s *scene) { s.policy(Rule{Source: idOf(attic), Copies: 2, On: at(cellar)}).Enabled = false }
	type steps = []func(*scene)
	for name, c := range map[string]struct {
		set  steps
		want string
	}{
		"deleted, to a directory":              {steps{deleted}, "transfer attic>cellar"},
		"deleted, to a client":                 {steps{deleted, client}, "-"},
		"deleted, to a client for the third":   {steps{deleted, client, three}, "-"},
		"deleted, to a named client":           {steps{deleted, client, named}, "transfer attic>cellar"},
		"deleted, over a job's route":          {steps{deleted, byJob}, "-"},
		"the source lacks its files":           {steps{emptied, client}, "-"},
		"the named copy is corrupt":            {steps{evicting, corrupt, client}, "-"},
		"the third copy, to a client":          {steps{three, client}, "transfer box>cellar"},
		"the second that stays, to a client":   {steps{evicting, client}, "transfer box>cellar"},
		"the named places share a disk":        {steps{oneDisk, client}, "transfer box>cellar"},
		"the third copy, over a job's route":   {steps{three, byJob}, "-"},
		"a job's route to a named daemon":      {steps{three, byJob, named}, "transfer box>cellar"},
		"a route older than the policy":        {steps{three, byJob, olderRoutes}, "transfer box>cellar"},
		"its own route, when it had no choice": {steps{three, byJob, laterShed}, "transfer box>cellar"},
		"another policy's route":               {steps{three, byJob, otherPolicy}, "transfer box>cellar"},
	} {
		s := newScene()
		s.asTorrent()
		s.rule.GiveUp = nil
		s.copied(attic)
		for no := range s.machines {
			delete(s.routes, way{no, shed})
		}
		for _, set := range c.set {
			set(s)
		}
		if d := s.planner(s.policies[0]).decide(s.film); stepText(d) != c.want {
			t.Errorf("%s: got %q (%s), want %q", name, stepText(d), d.Why, c.want)
		}
	}
}
