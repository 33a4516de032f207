package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/transport/api/shape"
)

// newPolicyAlerts has a folder at one of two daemons, and channels with a catch-all and with a rule for system_trouble.
func newPolicyAlerts(t *testing.T) (*safeRig, alertRig) {
	t.Parallel()
	r := twoDisks(t, withoutTorrent)
	r.from.Put("content", "pack/a", noise(1, 1000))
	r.settles("pack single", r.from.machine)
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	alerts.channel("trouble", "local", "system_trouble")
	return r, alerts
}

func (r *safeRig) awaitUnmet() {
	r.t.Helper()
	r.Eventually("the policy is unmet", func() bool { return r.Count(`SELECT count(*) FROM archive_policies WHERE unmet > 0`) == 1 })
}

func TestALostCopyUnderAPolicySendsOneAlert(t *testing.T) {
	r, alerts := newPolicyAlerts(t)
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.plans("pack met")
	r.rest()
	must(t, os.RemoveAll(r.to.Path("content", "pack")))
	r.plans("`signalbox policies retry keep`")
	r.awaitUnmet()
	r.passes(3 * time.Minute)
	alerts.got("all", "the copy of pack is gone from to")
	alerts.got("trouble", "no longer complete")
	if m := r.tells(alerts, "is gone"); !strings.Contains(m.text, "Next step: `signalbox policies retry keep`") {
		t.Errorf("the message is %q", m.text)
	}
}

func TestAFailedJobOfAPolicySendsOneAlert(t *testing.T) {
	needs.WholeSuite(t)
	r, alerts := newPolicyAlerts(t)
	alerts.channel("team", "project_admin", "system_trouble")
	r.to.onStep(pb.JobStep_JOB_STEP_MATERIALIZE, func(c *pb.Command) {
		substitute(t, filepath.Join(jobDir(r.to.machine, "receive", c.GetJobId()), "payload/00000000"), noise(3, 1000))
	})
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.awaitUnmet()
	const failed = "the transfer of pack from from to to failed"
	r.passes(15 * time.Second)
	alerts.got("all", failed)
	alerts.got("trouble", "[default] keep: archive policy")
	alerts.got("team", "[default] archive policy")
	history := alerts.want(200, "project_admin", "GET $n")
	if strings.Contains(history, "keep:") || strings.Contains(history, "pack") {
		t.Errorf("a project reads names of the archive: %s", history)
	}

	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.hoursPass(25)
	r.Eventually("the policy has outlasted the job's alert", func() bool {
		r.passes(5 * time.Second)
		return slices.ContainsFunc(alerts.subjects("all"), func(s string) bool { return strings.Contains(s, "policy keep is blocked for pack") })
	})
}

// passes moves all clocks in steps, and checks the conditions after each.
func (r *archiveRig) passes(d time.Duration) {
	for ; d > 0; d -= 5 * time.Second {
		r.allClocksBy(5 * time.Second)
		r.Appliance().CheckConditions(r.t.Context())
	}
}

// hoursPass keeps the running daemons online.
func (r *archiveRig) hoursPass(n int) {
	for range 2 * n {
		r.allClocksBy(30 * time.Minute)
		r.Eventually("the heartbeats", func() bool {
			var daemons []shape.Daemon
			r.Do("GET", "/daemons", nil, 200, &daemons)
			return !slices.ContainsFunc(daemons, func(d shape.Daemon) bool { return d.Attached && r.clock.Now().Sub(d.LastSeenAt.Std()) > time.Minute })
		})
	}
}

func TestOldArchiveAlertsCauseNoFlood(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	r.restartWith(func() {
		const raise = `INSERT INTO archive_alerts (daemon_no, kind, detail, raised_at, last_at)
			SELECT daemon_no, value, '', ?2, ?2 FROM daemons, json_each(?1)`
		r.Write(raise, `["epoch_changed","daemon_rolled_back","state_lost","placeholder"]`, r.clock.Now().AddDate(0, 0, -2).UnixMicro())
		r.Write(raise, `["control_rolled_back"]`, r.clock.Now().UnixMicro())
	})
	r.Eventually("the report", func() bool {
		r.clock.By(5 * time.Second)
		r.Appliance().CheckConditions(t.Context())
		return r.Count(`SELECT count(*) FROM notification_cases WHERE is_open AND condition = 'state_mismatch'`) > 0
	})
	alerts.got("all", "did not match")
}

func TestOnlyTheOfflineTargetOfAPolicySendsAnAlert(t *testing.T) {
	r, alerts := newPolicyAlerts(t)
	plan := r.keepTwo(func(*shape.PolicyRule) {})
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.enable(plan)
	r.Eventually("a copy is queued", func() bool { return r.Count(`SELECT count(*) FROM archive_batch_items`) == 1 })
	r.to.Stop()
	r.from.Stop()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	r.clock.By(2 * time.Hour)
	r.Eventually("both to be offline", func() bool { return r.Count(`SELECT sum(online) FROM daemons`) == 0 })
	r.passes(time.Minute)
	alerts.got("all", "archive daemon to is offline")
	alerts.got("trouble", "is behind") // it has not heard of the cause
}

func TestASourceThatIsOffForANightIsNoIncident(t *testing.T) {
	needs.WholeSuite(t)
	r, alerts := newPolicyAlerts(t)
	alerts.channel("offline", "local", "daemon_offline")
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.Eventually("the backlog", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE behind_at IS NOT NULL`) == 1
	})
	r.goesOffline(r.from.machine)
	alerts.got("offline", "is offline")
	r.hoursPass(10)
	r.passes(time.Minute)
	r.from.Start()
	r.passes(time.Minute)
	alerts.got("all")
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	r.plans("pack met")
	r.Eventually("the backlog's end", func() bool {
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE behind_at IS NOT NULL`) == 0
	})

	r.goesOffline(r.from.machine)
	r.ages("daemon_views", "committed_at", 73*time.Hour)
	r.passes(2 * time.Minute)
	alerts.got("all", "the backup of from is too old: its files have not been checked for 3 days")
}

func TestJobsThatFailOneAfterTheOtherAreNoBurst(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	for _, name := range []string{"films", "music", "notes"} {
		r.failsTransfers()
		r.await(r.run(r.putFolder(name), nil).ID, "failed")
		r.tells(alerts, "the transfer of films") // on a busy machine, a check may take longer than the next job
	}
	r.passes(6 * time.Minute)
	alerts.got("all", "the transfer of films from nas to vault failed", "3 archive jobs from nas to vault failed")
}

func TestAFolderThatIsMovedInTwoStepsIsNoLoss(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	alerts.channel("trouble", "local", "system_trouble")
	r.putFolder("films")
	r.settles("films single", r.nas)
	putBack := takeAway(r, r.nas, "films")
	r.passes(time.Minute)
	putBack()
	r.passes(2 * time.Minute)
	alerts.got("all")
	alerts.got("trouble")
}

func TestADiskThatMayBeAwayBreaksNoRoute(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	alerts := alertsOf(t, r.Server)
	alerts.channel("all", "local", "needs_attention")
	alerts.channel("routes", "local", "route_broken")
	r.enablePolicy("keep", r.nas, r.vault, selectsNothing, map[string]any{"max_away_seconds": 86400})
	root := r.vault.Path("receive", "")
	r.vault.Stop()
	must(t, os.Rename(root, root+".away"))
	r.vault.Start()
	r.Do("POST", "/routes/"+r.route+"/test", nil, 202, nil)
	r.Eventually("the route to notice", func() bool { return r.Count(`SELECT count(*) FROM archive_routes WHERE error IS NOT NULL`) == 1 })
	r.passes(4 * time.Minute)
	must(t, os.Rename(root+".away", root))
	r.passes(3 * time.Minute)
	alerts.got("all")
	alerts.got("routes")
}
