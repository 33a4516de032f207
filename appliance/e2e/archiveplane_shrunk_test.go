package e2e

import (
	"context"
	"database/sql"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

// lateFindings loses the reports of scrubs that have found something while isLosing is set. The daemon repeats them.
type lateFindings struct {
	daemon.Dialer
	isLosing atomic.Bool
}

func (d *lateFindings) Dial(ctx context.Context) (daemon.Conn, error) {
	c, err := d.Dialer.Dial(ctx)
	return lateFindingsConn{c, d}, err
}

type lateFindingsConn struct {
	daemon.Conn
	dialer *lateFindings
}

func (c lateFindingsConn) Send(ctx context.Context, e *pb.Envelope, lane daemon.Lane) error {
	hasFindings := func(r *pb.CopyReport) bool { return r.GetEditedCount() > 0 }
	if c.dialer.isLosing.Load() && slices.ContainsFunc(e.GetCopyReports().GetCopies(), hasFindings) {
		return nil
	}
	return c.Conn.Send(ctx, e, lane)
}

// backedUpByHand has a transfer copy the folder Camera, which has a file of litter. It returns the key of that content.
func backedUpByHand(t *testing.T, prepare ...func(*folderRig)) (folderRig, string) {
	r := startFolderRig(t, true, prepare...)
	r.between(r.from, r.to)
	r.from.fill("Camera", 5)
	r.from.put("Camera/.DS_Store", "view")
	r.await(r.startJob(r.copying("Camera", nil)).ID, "completed")
	r.copyIsCurrent()
	return r, r.settles("Camera safe", r.nas, r.vault).Items[0].Key
}

func (r folderRig) scrubFinds(key, file string) {
	r.t.Helper()
	r.Do("POST", "/copies/"+key+"/scrub", fields{"daemon": r.vault.ID}, 202, nil)
	r.Eventually("the scrub", func() bool {
		return r.Count(`SELECT count(*) FROM archive_copies WHERE scrubbed_at IS NOT NULL AND instr(report, CAST('`+file+`' AS BLOB))`) > 0
	})
}

func (r folderRig) backupLacksFiles() {
	r.t.Helper()
	r.Eventually("the alert about the backup", func() bool {
		return strings.Contains(verdicts(r.copiesNow(r.nas, r.vault)), "Camera single to:lacking!")
	})
	r.alarms(0, 1)
}

func TestAShrunkBackupAlertsWhetherAListOrAScrubComesFirst(t *testing.T) {
	t.Parallel()
	truncate := func(path string) error { return os.Truncate(path, 1) }
	for name, tc := range map[string]struct {
		damage     func(path string) error
		scrubFirst bool
	}{
		"removed, listed first":     {os.Remove, false},
		"removed, scrubbed first":   {os.Remove, true},
		"truncated, listed first":   {truncate, false},
		"truncated, scrubbed first": {truncate, true},
	} {
		t.Run(name, func(t *testing.T) {
			r, key := backedUpByHand(t)
			must(t, tc.damage(r.to.at("Camera/01.jpg")))
			if tc.scrubFirst {
				r.scrubFinds(key, "01.jpg")
			}
			r.backupLacksFiles()
		})
	}
}

func TestAListDoesNotOvertakeTheReportOfAShrunkBackup(t *testing.T) {
	needs.Time(t) // the report is repeated after 15 seconds
	late := &lateFindings{}
	r, key := backedUpByHand(t, func(r *folderRig) {
		late.Dialer = r.to.Options.Dialer
		r.to.Options.Dialer = late
	})
	late.isLosing.Store(true)
	must(t, os.Truncate(r.to.at("Camera/01.jpg"), 1))
	r.Do("POST", "/copies/"+key+"/scrub", fields{"daemon": r.vault.ID}, 202, nil)
	db, err := sql.Open("sqlite", "file:"+r.to.Path("state", daemonhost.DatabaseFile)+"?mode=ro&_pragma=busy_timeout(120000)")
	must(t, err)
	defer db.Close()
	r.Eventually("the scrub to end at the daemon", func() bool {
		var hasEnded bool
		must(t, db.QueryRow(`SELECT count(*) FROM copies WHERE state -> 'findings' IS NOT NULL AND state -> 'place' IS NULL`).Scan(&hasEnded))
		return hasEnded
	})
	late.isLosing.Store(false)
	r.backupLacksFiles()
}

func TestAnEarlierEditDoesNotMakeLitterAMissingFile(t *testing.T) {
	r, key := backedUpByHand(t)
	r.to.put("Camera/01.jpg", "a picture that has been edited at the backup")
	r.scrubFinds(key, "01.jpg")
	r.settles("Camera single, Camera single", r.nas, r.vault)

	must(t, os.Remove(r.to.at("Camera/.DS_Store")))
	r.copyIsCurrent()
	r.settles("Camera single, Camera single", r.nas, r.vault)
	r.alarms(0, 0)
}

func TestAFolderUnderTheNameOfARenamedBackupIsNoBackup(t *testing.T) {
	r := copiedByHand(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "Old") })
	r.whileAway(func() { r.to.fill("Camera/new", 2) })
	r.readsPlaceOfBackup()
	r.whileAway(func() { must(t, os.Remove(r.to.at("Camera/new/00.jpg"))) })
	r.neverAlarmed()
}

func TestAFolderUnderTheNameOfADeletedBackupIsNoBackup(t *testing.T) {
	r := copiedByHand(t)
	r.whileAway(func() { must(t, os.RemoveAll(r.to.at("Camera"))) })
	r.alertsOnce()
	r.dismissMissing()
	r.whileAway(func() { r.to.fill("Camera/new", 2) })
	r.readsPlaceOfBackup()
	r.whileAway(func() { must(t, os.Remove(r.to.at("Camera/new/00.jpg"))) })
	r.alarms(0, 0)
}

func TestADeletedBackupThatIsPutBackIsWatchedAgain(t *testing.T) {
	r := copiedByHand(t)
	outside := r.to.Path("elsewhere", "")
	r.whileAway(func() { r.to.put("Camera/.DS_Store", "view") })
	r.whileAway(func() { must(t, os.Rename(r.to.at("Camera"), outside)) })
	r.alertsOnce()
	r.dismissMissing()
	r.whileAway(func() { must(t, os.Rename(outside, r.to.at("Camera"))) })
	r.readsPlaceOfBackup()
	r.whileAway(func() { r.removePictures(1) })
	r.alertsOnce()
}

func TestABackupThatIsRenamedBackIsWatchedAgain(t *testing.T) {
	r := copiedByHand(t)
	r.whileAway(func() { r.to.put("Camera/.DS_Store", "view") })
	r.whileAway(func() { r.rename(r.to, "Camera", "Old") })
	r.whileAway(func() { r.rename(r.to, "Old", "Camera") })
	r.readsPlaceOfBackup()
	r.whileAway(func() { r.removePictures(1) })
	r.alertsOnce()
}

// readsPlaceOfBackup scrubs the target, and waits until the folder that is where the job put its copy counts as read.
func (r folderRig) readsPlaceOfBackup() {
	r.t.Helper()
	for _, c := range r.copiesNow(r.vault).Items {
		if slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Daemon == r.to.Name }) {
			r.Do("POST", "/copies/"+c.Key+"/scrub", fields{"daemon": r.vault.ID}, 202, nil)
		}
	}
	r.Eventually("the folder to count as read", func() bool {
		r.copiesNow(r.vault)
		return r.Count(`SELECT count(*) FROM archive_copies WHERE verified_job_no IS NOT NULL AND whole_at > coalesce(verified_at, 0)`) > 0
	})
}
