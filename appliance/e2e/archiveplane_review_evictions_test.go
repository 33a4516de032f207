package e2e

import (
	"os"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func (r folderRig) evictsIgnoring(patterns ...string) {
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.Ignore = 1, &patterns
		rule.GiveUp = &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
}

func (r folderRig) awaitEviction(name string) {
	r.t.Helper()
	r.Eventually("the eviction of "+name, func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.from.at(name))
		return os.IsNotExist(err)
	})
}

func TestAPolicyWithPatternsFromBeforeTheUpgradeCopiesButDoesNotEvict(t *testing.T) {
	r := newSharedFolderRig(t)
	r.evictsIgnoring(".*")
	r.restartWith(func() { r.migrate("0121_review_evictions.sql") })
	r.online(r.nas)
	r.online(r.vault)
	r.from.put("app/.git/HEAD", "text")
	r.plans("the source is not evicted: since the upgrade")
	r.has(r.from, "app/.git/HEAD", "text")
	r.has(r.to, "app/.git/HEAD", "text")
	r.needsAttention("signalbox policies enable keep")

	var plan shape.PolicyPlan
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
	r.enable(plan)
	r.awaitEviction("app/.git/HEAD")
}

func TestWhichPoliciesAnUpgradeKeepsFromEvicting(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const fixture = "schema-79/server.db.gz"
	const ignoreMore = `UPDATE archive_policies SET rule = json_insert(rule, '$.ignore[#]', '.*');`
	for change, want := range map[string][]string{
		`SELECT 1`: nil, // camera evicts and ignores only litter; code has patterns and does not evict
		ignoreMore: {"camera"},
		`UPDATE archive_policies SET rule = json_remove(rule, '$.groups')`:                               {"camera"},
		ignoreMore + `UPDATE archive_policies SET rule = json_set(rule, '$.git_patterns', json('true'))`: nil,
	} {
		path := unpackReleased(t, fixture, t.TempDir(), change)
		upgradeReleased(t, fixture, path)
		db := plainSQLite(t, path)
		if got := selectTexts(t, db, `SELECT name FROM archive_policies WHERE rule ->> 'review_evictions'`); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
		must(t, db.Close())
	}
}
