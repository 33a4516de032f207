package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func (r folderRig) evictsIgnoring(patterns ...string) {
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.Ignore = 1, &patterns
		rule.GiveUp = &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
}

// upgrade restarts the server with only those keys in the rule that release 0.4.0 stored, and after further statements.
func (r folderRig) upgrade(statements ...string) {
	r.restartWith(func() {
		r.Write(`UPDATE archive_policies SET rule = json_remove(rule, '$.git_patterns')`)
		for _, statement := range statements {
			r.Write(statement)
		}
	})
	r.online(r.nas)
	r.online(r.vault)
}

func (r folderRig) awaitEviction(name string) {
	r.t.Helper()
	r.Eventually("the eviction of "+name, func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.from.at(name))
		return os.IsNotExist(err)
	})
}

func TestAnUpgradeEvictsNothingThatAPolicyUsedToIgnore(t *testing.T) {
	for pattern, name := range map[string]string{".*": "app/.git/HEAD", "?.txt": "app/é.txt"} {
		t.Run(pattern, func(t *testing.T) {
			r := newSharedFolderRig(t)
			r.evictsIgnoring(pattern)
			r.upgrade()
			r.atOnce(func() {
				r.from.put("app/main.c", "code")
				r.from.put(name, "text")
			})
			r.Eventually("the policy to evict the folder or to ask", func() bool {
				var plan shape.PolicyPlan
				r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
				_, err := os.Stat(r.from.at("app/main.c"))
				return err != nil || len(plan.Items) > 0 && plan.Items[0].Verdict == "unmet"
			})
			if r.has(r.from, name, "text"); t.Failed() {
				return
			}
			r.has(r.to, name, "text")
			r.plans("no longer leave out 1 file (" + name + ")")
			r.needsAttention("signalbox policies enable keep")

			var plan shape.PolicyPlan
			r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
			r.enable(plan)
			r.awaitEviction(name)
			r.has(r.to, name, "text")
		})
	}
}

func TestAnUpgradeLeavesWhatAnEarlierEvictionHasLeft(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.put("app/main.c", "code")
	r.from.put("app/.git/HEAD", "text")
	r.evictsIgnoring(".git/") // what ".*" did in release 0.4.0
	r.awaitEviction("app/main.c")
	r.Eventually("the purge", func() bool { return r.Count(`SELECT count(*) FROM archive_jobs WHERE ended_at IS NULL`) == 0 })
	r.upgrade(`UPDATE archive_policies SET rule = json_set(rule, '$.ignore', json_array('.*'))`,
		`UPDATE archive_comparisons SET copy_state = '' WHERE policy_no <> 0 AND job_no = 0`) // as the migration does
	r.Eventually("the policy to ask", func() bool {
		_, plan := r.Admin("POST", keepPolicy+"/dry-run", nil)
		return strings.Contains(string(plan), "no longer leave out 1 file (app/.git/HEAD)")
	})
	r.has(r.from, "app/.git/HEAD", "text")
	r.has(r.to, "app/.git/HEAD", "text")
}

func TestAnUpgradeLetsAPolicyEvictWhereItsPatternsMeanTheSame(t *testing.T) {
	r := newSharedFolderRig(t)
	r.evictsIgnoring("*.part", "?.txt", "logs")
	r.upgrade()
	r.atOnce(func() {
		for _, name := range []string{"main.c", ".git/HEAD", "a.part", "a.txt", "logs/today"} {
			r.from.put("app/"+name, name)
		}
		r.from.put("films/a.mkv", "film")
		r.from.put("loose.txt", "text")
	})
	for _, name := range []string{"app/main.c", "app/.git/HEAD", "films/a.mkv", "loose.txt"} {
		r.awaitEviction(name)
	}
	r.has(r.from, "app/a.part", "a.part")
	r.quiet()
}
