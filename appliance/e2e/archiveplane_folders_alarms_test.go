package e2e

import (
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// growLogs appends to each file named app.log whenever the source's daemon uses it.
func (r folderRig) growLogs() {
	r.from.beforeFiles(func(_ string, _ beneath.Op, name string) error {
		if path.Base(name) == "app.log" {
			r.appendLine(name)
		}
		return nil
	})
}

func (r folderRig) appendLine(name string) {
	if log, err := os.OpenFile(r.from.at(name), os.O_WRONLY|os.O_APPEND, 0); err == nil {
		_, _ = log.WriteString("line\n")
		log.Close()
	}
}

func TestFolderOfOnlyBusyFilesIsNotMissing(t *testing.T) {
	r := newFolderRig(t)
	r.from.put("logs/app.log", "one\n")
	r.from.put("web/app.log", "two\n")
	must(t, os.Mkdir(r.from.at("empty"), 0o755))
	r.keeps(refreshing)
	r.plans("empty met", "logs met", "web met")
	r.growLogs()
	r.appendLine("logs/app.log")
	r.appendLine("web/app.log")
	for range 2 {
		r.plans("logs waiting: not copied: 1 file (logs/app.log", "web waiting: not copied: 1 file (web/app.log", "empty met")
		r.shows("logs unproven: only earlier versions", "web unproven: only earlier versions")
		r.shows("not copied: 1 file (logs/app.log", "not copied: 1 file (web/app.log")
		r.from.Restart()
		r.online(r.from.machine)
	}
	r.neverAlarmed()
	r.quiet()
}

func TestFolderOfOnlyBusyFilesWaitsForItsFirstCopy(t *testing.T) {
	r := newFolderRig(t)
	r.from.put("logs/app.log", "one\n")
	must(t, os.Mkdir(r.from.at("empty"), 0o755))
	r.growLogs()
	r.keeps(refreshing)
	r.plans("logs waiting: not copied", "empty met")
	r.shows("logs single")
	r.quiet()
	r.Eventually("its wait to count as backlog", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE behind_at IS NOT NULL`) == 1
	})
}

func TestFolderCopyGetsADeletedFileBackAtOnce(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("photos", 3)
	r.to.fill("photos", 1)
	r.to.put("photos/extra", "only here")
	r.keeps(refreshing)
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

func TestFolderCopyThatARefreshShrinksIsComplete(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("docs", 9)
	r.keeps(refreshing)
	r.plans("docs met")
	r.rest()
	var touched atomic.Bool
	r.to.once("commit: checked", func() { touched.Store(os.Chmod(r.to.at("docs/01.jpg"), 0o600) == nil) })
	r.atOnce(func() { r.from.put("docs/00.jpg", "short") })
	r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
	r.Eventually("the refresh, without a listing meanwhile", func() bool {
		return touched.Load() && r.Count(`SELECT count(*) FROM archive_jobs WHERE ended_at IS NULL`) == 0
	})
	r.plans("docs met")
	r.neverAlarmed()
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

func TestFolderOfOnlyALogThatGrowsDuringItsRefresh(t *testing.T) {
	r := newFolderRig(t)
	r.from.put("logs/app.log", "one\n")
	r.keeps(refreshing)
	r.plans("logs met")
	r.from.onStep(pb.JobStep_JOB_STEP_STAGE, func(*pb.Command) {
		r.growLogs()
		r.appendLine("logs/app.log")
	})
	r.appendLine("logs/app.log")
	r.plans("logs waiting: not copied: 1 file")
	r.neverAlarmed()
	r.quiet()
}
