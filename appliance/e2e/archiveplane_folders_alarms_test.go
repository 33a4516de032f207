package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestFolderCopyGetsADeletedFileBackAtOnce(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 3)
	r.to.fill("photos", 1)
	r.to.put("photos/extra", "only here")
	r.keeps(addingOnly)
	for range 3 {
		r.Eventually("the file", func() bool {
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
			_, err := os.Stat(r.to.at("photos/01.jpg"))
			return err == nil
		})
		r.plans("photos met")
		r.rest()
		must(t, os.Remove(r.to.at("photos/01.jpg")))
	}
	r.plans("something at to keeps changing or removing its files")
}

func TestFolderPolicyReportsEachKindOfTrouble(t *testing.T) {
	r := newFolderRig(t)
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	r.from.put("docs/a", "ours")
	r.to.put("docs/a", "theirs")
	r.shows("docs", "docs")
	r.keeps(func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
	alerts.got("all", "is blocked")
	r.from.put("music/a", "song")
	r.plans("other content", "no space")
	alerts.got("all", "is blocked for docs", "to has no space, so music is not copied there")
	r.from.put("photos/a", "picture")
	r.plans("other content", "no space", "no space")
	r.Restart()
	r.Eventually("a row for each kind", func() bool {
		var status shape.Status
		r.Do("GET", "/status", nil, 200, &status)
		rows := status.Attention
		return len(rows) == 2 && strings.Contains(*rows[0].Detail+*rows[1].Detail, "no space") && rows[0].Count+rows[1].Count == 3
	})
	alerts.got("all", "is blocked", "no space")
}
