package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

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
	alerts.got("all", "no longer complete")
	alerts.got("trouble", "no longer complete")
}

func TestAFailedJobOfAPolicySendsOneAlert(t *testing.T) {
	r, alerts := newPolicyAlerts(t)
	alerts.channel("team", "project_admin", "system_trouble")
	r.to.onStep(pb.JobStep_JOB_STEP_MATERIALIZE, func(c *pb.Command) {
		substitute(t, filepath.Join(jobDir(r.to.machine, "receive", c.GetJobId()), "payload/00000000"), noise(3, 1000))
	})
	r.enable(r.keepTwo(func(*shape.PolicyRule) {}))
	r.awaitUnmet()
	alerts.got("all", "pack: archive job")
	alerts.got("trouble", "[default] keep: archive policy")
	alerts.got("team", "[default] archive policy")
	history := alerts.want(200, "project_admin", "GET $n")
	if strings.Contains(history, "keep:") || strings.Contains(history, "pack") {
		t.Errorf("a project reads names of the archive: %s", history)
	}

	r.Stop()
	r.Write(`UPDATE notification_deferrals SET occurrence = json_set(occurrence, '$.Causes[0].Since', '2020-01-01T00:00:00Z')`)
	r.Restart()
	r.Eventually("the policy has outlasted the job's alert", func() bool {
		r.clock.By(time.Minute)
		r.Appliance().CheckConditions(t.Context())
		return r.Count(`SELECT count(*) FROM notification_deferrals`) == 0
	})
	alerts.got("all", "pack: archive job", "keep: archive policy")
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
		return r.Count(`SELECT count(*) FROM notification_conditions WHERE condition = 'state_mismatch'`) > 0
	})
	alerts.got("all", "did not match")
}

func TestEachOfflineDaemonUnderAPolicySendsOneAlert(t *testing.T) {
	r, alerts := newPolicyAlerts(t)
	plan := r.keepTwo(func(*shape.PolicyRule) {})
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.enable(plan)
	r.Eventually("a copy is queued", func() bool { return r.Count(`SELECT count(*) FROM archive_batch_items`) == 1 })
	r.to.Stop()
	r.from.Stop()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	r.clock.By(25 * time.Hour)
	alerts.got("all", "from: archive daemon", "to: archive daemon")
	alerts.got("trouble")
}
