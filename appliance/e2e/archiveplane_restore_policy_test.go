package e2e

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestARestoredFolderIsNotEvictedAgainAtOnce(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 2)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.Refresh, rule.GiveUp = 1, true, &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
	r.Eventually("the target to record the eviction", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		text, _ := os.ReadFile(r.to.at(".archive-control/origins.json")) // it may not exist yet
		return strings.Contains(string(text), `"evicted"`)
	})
	var refusal fields
	r.Do("POST", "/archive/restores", shape.NewRestore{Path: "from:"}, 404, &refusal)
	if !strings.Contains(fmt.Sprint(refusal), "deleted or evicted at the source") {
		t.Errorf("the refusal is %v", refusal)
	}

	r.restore(shape.NewRestore{Path: "photos"})
	r.plans("photos waiting: it was restored, so the source stays for a week")
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil)
	r.plans("photos waiting: it was restored, so the source stays for a week")
	r.ages("archive_jobs", "ended_at", 7*24*time.Hour)
	r.Do("POST", keepPolicy+"/retry", fields{}, 200, nil) // it wakes the policy
	r.Eventually("the second eviction", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.from.at("photos"))
		return os.IsNotExist(err)
	})
}

func TestAFolderOfOnlyAPipeIsNotAtRisk(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 1)
	must(t, os.Mkdir(r.from.at("run"), 0o755))
	must(t, syscall.Mkfifo(r.from.at("run/pipe"), 0o600))
	r.keeps(refreshing)
	r.plans("run met: not copied: it has only special files, such as run/pipe", "photos met")
	r.shows("photos safe")
}
