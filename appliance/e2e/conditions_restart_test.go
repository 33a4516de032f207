package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

// Most repairs of a server come with a restart, so the new process never sees the trouble. Where it has evidence of the recovery,
// the all-clear does not wait.
func TestARepairWithARestartGetsItsAllClear(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	afterRestart := func(r *conditionRig) func() {
		cure := serverCases[r.row](r)
		return func() {
			r.Restart()
			cure()
		}
	}
	for row, cause := range map[*condition.Condition]conditionCase{
		condition.Backup: func(r *conditionRig) func() {
			r.start(backedUpDaily)
			r.step = time.Minute
			must(r.t, os.WriteFile(r.Config.BackupDir(), nil, 0o600))
			return func() {
				r.whileDown(func() {
					must(r.t, os.Remove(r.Config.BackupDir()))
					r.Clock.Step(time.Hour)
				})
				r.Eventually("the backup", func() bool { return statusOf(r.Server).Backup.LastAt != nil })
			}
		},
		condition.Offsite: func(r *conditionRig) func() {
			bucket := s3test.Mock(r.t)
			bucket.Intercept(refuseS3)
			r.start(func(c *config.Config) { c.Offsite = bucket.Config() })
			r.Do("POST", "/backups", nil, http.StatusCreated, nil)
			r.step = 30 * time.Second
			return func() {
				r.whileDown(func() { bucket.Intercept(nil) })
				r.Eventually("the upload", func() bool { return !hasTrouble(r.Server, "offsite") })
			}
		},
		condition.BackupsGone:      afterRestart,
		condition.Drill:            afterRestart,
		condition.Replica:          afterRestart,
		condition.Replaced:         afterRestart,
		condition.Damage:           afterRestart,
		condition.AuditChain:       afterRestart,
		condition.Pruning:          afterRestart,
		condition.MasterSecret:     afterRestart,
		condition.HeartbeatFailing: afterRestart,
		condition.SyncedFolder:     serverCases[condition.SyncedFolder],
	} {
		t.Run(row.Name, func(t *testing.T) {
			t.Parallel()
			r := &conditionRig{t: t, row: row}
			cure := cause(r)
			r.awaitOpen(r.all, 1)
			cure()
			r.step = 20 * time.Second
			r.passSteps(9)
			r.wantQueued(2)
		})
	}
}

func TestANewBackupThatIsTestedByItsPathEndsTheAlert(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.Drill}
	serverCases[r.row](r)
	r.awaitOpen(r.all, 1)
	damaged := testkit.Must(filepath.Glob(filepath.Join(r.Config.DataDir, "media", "??", "*")))
	must(t, os.Remove(damaged[0])) // the scheduled backup keeps it
	must(t, os.WriteFile(damaged[0], []byte("hello"), 0o600))
	var made shape.Backup
	r.Do("POST", "/backups", nil, http.StatusCreated, &made)
	r.Do("POST", "/backups/verify", shape.VerifyBackup{Path: &made.Path}, http.StatusOK, nil)
	r.passSteps(6)
	r.wantQueued(2)
}
