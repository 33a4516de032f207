package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestAScrubDoesNotEndTheAlertAboutAKeptFolder(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("2020", 5)
	r.from.fill("2021", 5)
	r.from.fill("2022", 5)
	r.keeps(addingOnly)
	r.plans("2020 met", "2021 met", "2022 met")
	r.whileStopped(func() { must(t, os.RemoveAll(r.from.at("2020"))) })
	r.plans("2020 met: deleted or renamed at from", "2021 met", "2022 met")

	r.whileAway(func() { must(t, os.Remove(r.to.at("2020/01.jpg"))) })
	r.alertsOnce()
	list := r.copiesNow(r.vault).Items
	shrunk := slices.IndexFunc(list, func(c shape.Content) bool { return c.Name == "2020" && c.Files == 4 })
	r.Do("POST", "/copies/"+list[shrunk].Key+"/scrub", fields{}, 202, nil)
	r.Eventually("the scrub", func() bool {
		return r.Count(`SELECT count(*) FROM archive_copies WHERE instr(report, CAST('01.jpg' AS BLOB))`) > 0
	})
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	r.copiesNow(r.vault)
	r.alarms(0, 1)

	r.whileAway(func() { r.to.put("2020/01.jpg", "the picture 20201") })
	r.alarms(0, 0)
}

func TestAPolicyWithNothingToEvictSaysThatItChecksNoEarlierEvictions(t *testing.T) {
	r := newFolderRig(t)
	r.to.fill("2018", 3)
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{} })
	var plan shape.PolicyPlan
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
	if notes := strings.Join(plan.Notes, "\n"); !strings.Contains(notes, "does not check folders that were evicted before it existed") {
		t.Errorf("the plan's notes are %q", notes)
	}
}
