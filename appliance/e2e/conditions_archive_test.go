package e2e

import (
	"os"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

var archiveCases = map[*condition.Condition]conditionCase{
	condition.CopyCorrupt: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		_, c := a.copied(name)
		a.rot(a.vault, name+"/a")
		c = a.foundRotten(c, name+"/a")
		return func() { a.await(a.startJob(a.mendPreview(c)).ID, "completed") }
	}),
	condition.ContentLost: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.resource(a.nas, name)
		return takeAway(a, a.nas, name)
	}),
	condition.CopyIncomplete: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.copied(name)
		return takeAway(a, a.vault, name)
	}),
	condition.LastCopy: perFolder(notify.Removed, func(a *archiveRig, name string) func() {
		return a.restoring(a.lastCopyInTrash(name))
	}),
	condition.JobHeld: perFolder(notify.Removed, func(a *archiveRig, name string) func() {
		id := a.lastCopyInTrash(name)
		a.dismisses("last_copy") // which would explain it
		return a.restoring(id)
	}),
	condition.PurgeWaits: func(r *conditionRig) func() {
		a := r.startArchive(notify.Removed)
		first, second := a.inTrash("films", time.Hour), a.inTrash("music", 3*time.Hour)
		a.enablePolicy("keep", a.nas, a.vault, selectsNothing, map[string]any{"max_away_seconds": 86400}) // or its own alert would explain them
		a.vault.Stop()
		r.second = func() func() {
			r.advance(2 * time.Hour)
			return a.restoring(second)
		}
		r.advance(61 * time.Minute)
		return a.restoring(first)
	},
	condition.JobFailed: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.failsTransfers()
		a.await(a.run(name, nil).ID, "failed")
		return func() {
			a.vault.reset()
			a.rest()
			a.copied(name)
		}
	}),
	condition.BatchFailed: perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		a.resource(a.nas, name)
		id := a.previewedBatch()
		a.vault.Put("content", name+"/a", []byte("in the way")) // so no job starts, whose alert would explain it
		a.Do("POST", "/batches/"+id+"/start", "{}", 200, nil)
		return func() {
			must(a.t, os.RemoveAll(a.vault.Path("content", name)))
			a.copied(name)
		}
	}),
	condition.BatchStalled: func(r *conditionRig) func() {
		a := newSmallTrashRig(r.t)
		r.attachArchive(a)
		r.ends = notify.Removed
		a.start()
		a.fillTrash(48 * time.Hour)
		move := func(name string) func() {
			a.connectedAgain()
			a.resource(a.nas, a.putFolder(name))
			return r.calling("POST", "/batches/"+a.startBatch("move", name)+"/cancel", fields{})
		}
		r.second = func() func() { return move("videos") }
		return move("photos")
	},
	condition.MoveUnfinished: secondCuredFirst(perFolder(notify.Recovered, func(a *archiveRig, name string) func() {
		gate := a.vault.hold("commit: after the record")
		move := a.run(name, map[string]any{"evict_after": true, "policies": retainedFor(30 * 86400)})
		gate.await()
		here, away := a.nas.Path("content", name), a.nas.Path("content", "")+".away"
		before := a.openAlerts("move_unfinished")
		must(a.t, os.Rename(here, away))
		gate.release()
		a.Eventually("the alert", func() bool { return a.openAlerts("move_unfinished") > before })
		must(a.t, os.Rename(away, here))
		a.ages("archive_jobs", "ended_at", 25*time.Hour) // the failed job explains it until then
		return func() {
			a.awaitWait(a.startJob(a.preview(a.evict(move.ID, name, nil))).ID, "retention")
		}
	})),
}
