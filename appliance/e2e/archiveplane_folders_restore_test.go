package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestACopyThatVanishesBeforeItsFirstListingIsMissed(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 3)
	r.to.once("commit: checked", func() {
		if err := os.RemoveAll(r.to.at("photos")); err != nil {
			t.Error(err)
		}
	})
	r.keeps(addingOnly)
	r.Eventually("the alert", func() bool { return r.Metric("signalbox_archive_missing_copies") == 1 })
	key := r.settles("photos single to:gone!", r.nas, r.vault).Items[0].Key
	r.Do("POST", keepPolicy+"/disable", map[string]any{}, 200, nil)
	r.Do("POST", "/copies/"+key+"/dismiss", nil, 204, nil)
	r.settles("photos single", r.nas, r.vault)
}

func TestAnUnmetPolicyReportsFurtherContent(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 5)
	r.from.fill("papers", 5)
	r.keeps(func(*shape.PolicyRule) {})
	r.plans("papers met", "photos met")
	hook := newHook(t)
	var channel struct{ ID string }
	r.Do("POST", "/projects/default/notifications/channels",
		map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": hook.URL}}, 201, &channel)
	r.Do("POST", "/projects/default/notifications/rules",
		map[string]any{"name": "trouble", "trigger": "system_trouble", "channels": []string{channel.ID}}, 201, nil)
	reports := func() (n int) {
		for _, message := range hook.accepted() {
			if strings.Contains(fmt.Sprint(message), "is blocked") {
				n++
			}
		}
		return n
	}

	r.from.put("photos/00.jpg", "an edit, which this policy may not copy")
	r.plans("photos unmet", "papers met")
	r.Eventually("the first report", func() bool { return reports() == 1 })
	r.later(25 * time.Hour)
	r.plans("photos unmet", "papers met")
	if reports() != 1 {
		t.Fatal("the same folder was reported again")
	}
	r.from.put("papers/00.jpg", "another")
	r.plans("papers unmet", "photos unmet")
	r.Eventually("the second report", func() bool { return reports() == 2 })
}
