package e2e

import (
	"strings"
	"sync/atomic"
	"testing"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// countStats counts how often a daemon examines one file. For a file that no job touches, that is how often it walks the folder.
func countStats(m *machine, name string) *atomic.Int64 {
	stats := new(atomic.Int64)
	m.Options.Files = func(string) beneath.Hook {
		return func(op beneath.Op, path string) error {
			if op == beneath.OpStat && path == name {
				stats.Add(1)
			}
			return nil
		}
	}
	return stats
}

func TestCostOfOneEdit(t *testing.T) {
	const (
		mostWalks    = 18
		mostCommands = 23
		// A check that happens to overlap the job adds to an edit, so the cheapest one counts.
		edits = 5
	)
	var source, target *atomic.Int64
	r := startFolderRig(t, false, func(r *folderRig) {
		source, target = countStats(r.from.machine, "photos/07.jpg"), countStats(r.to.machine, "photos/07.jpg")
	})
	r.from.fill("photos", 20)
	r.keeps(refreshing)
	r.plans("photos met")
	r.rest()
	const completed = `SELECT count(*) FROM archive_batch_items WHERE state = 'done'`
	const commands = `SELECT max(command_no) FROM daemon_commands`
	for i := range edits {
		jobs, first := r.Count(completed), r.Count(commands)
		source.Store(0)
		target.Store(0)
		r.from.put("photos/00.jpg", strings.Repeat("edited", i+1))
		r.copiesNow(r.from.machine)
		r.Eventually("the refresh", func() bool { return r.Count(completed) > jobs })
		r.Eventually("the policy to be met", func() bool {
			var plan shape.PolicyPlan
			r.Do("GET", keepPolicy+"/plan", nil, 200, &plan)
			return len(plan.Items) == 1 && plan.Items[0].Verdict == "met"
		})
		r.rest()
		walks, sent := source.Load()+target.Load(), r.Count(commands)-first
		t.Logf("%d walks at the source, %d at the target, %d commands", source.Load(), target.Load(), sent)
		if walks <= mostWalks && sent <= mostCommands {
			return
		}
	}
	t.Errorf("each edit took more than %d walks or %d commands", mostWalks, mostCommands)
}
