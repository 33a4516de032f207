package policy

import (
	"strings"
	"testing"

	"signalbox/appliance/archive/control/copies"
)

func TestAGroupCountsOnceInAnyOrder(t *testing.T) {
	members := map[string]string{"season": "twin e1 e2", "twin": "season e1 e2", "e1": "season twin", "e2": "season twin"}
	sizes := map[string]uint64{"season": 100, "twin": 100, "e1": 30, "e2": 40}
	for _, order := range []string{"season twin e1 e2", "e1 e2 season twin", "e1 twin e2 season"} {
		for _, step := range []string{"transfer box>attic", "evict box>attic"} {
			s := newScene()
			s.contents, s.rule.Copies, s.rule.GiveUp = []*copies.Content{}, 1, &GiveUp{}
			for name := range strings.FieldsSeq(order) {
				c := s.content(name)
				c.Bytes, s.put(c, box).Summary.GroupMembers = sizes[name], strings.Fields(members[name])
				if strings.HasPrefix(step, "evict") {
					s.commit(s.put(c, attic))
				}
			}
			linkGroups(s.contents, s.contents)
			var total uint64
			for _, d := range s.plan(s.policies[0]).Decisions {
				if stepText(d) != step || !strings.HasSuffix(d.Why, "shares files with "+strings.ReplaceAll(members[d.Name], " ", ", ")) {
					t.Fatalf("%s: %s: %s", d.Name, stepText(d), d.Why)
				}
				total += d.Bytes - d.Step.Shared
			}
			if total != 100 {
				t.Errorf("%s of %s: %d bytes", step, order, total)
			}
		}
	}
}
