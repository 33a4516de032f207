package e2e

import (
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
)

// runsBefore restarts the directory's daemon with a command.
func (s *backupEnd) runsBefore(command string) {
	s.Stop()
	s.Config.Roots[slices.IndexFunc(s.Config.Roots, func(r daemonconfig.Root) bool { return r.Kind == daemonconfig.Content })].Before = command
	s.Start()
}

func TestAFailedDumpPutsTheBackupAtRiskAndStopsNoOtherFile(t *testing.T) {
	r, s := backedUp(t, `echo first > cv.txt; echo monday > ../database`)
	s.runsBefore(`PASSWORD=hunter2; echo "login $PASSWORD" >&2; cat ../database | gzip -n > db.gz`)
	r.are(verified)
	if got := r.to.shell(t, `zcat desk/docs/db.gz`); got != "monday" {
		t.Errorf("the copy has the dump %q", got)
	}

	s.shell(t, `rm ../database; echo second > cv.txt`)
	r.are("at_risk: the command before the backup has failed on desk: exit status 1")
	r.mirrors(s, "desk/docs")
	_, log, _ := strings.Cut(r.onlyFolder().Reason, "its output is in ")
	log, _, _ = strings.Cut(log, ")")
	if got := s.shell(t, "cat "+log); !strings.Contains(got, "No such file") {
		t.Errorf("the log has %q", got)
	}
	if n := r.Count(`SELECT count(*) FROM archive_backups WHERE progress LIKE '%hunter2%'`); n != 0 {
		t.Error("the server has the password")
	}

	s.shell(t, `echo tuesday > ../database`)
	r.are(verified)
}

func TestTheRunAfterARestoreLeavesTheRestoredDump(t *testing.T) {
	r, s := backedUp(t, `echo first > cv.txt; echo good > ../database`)
	s.runsBefore(`cat ../database > db.sql`)
	r.are(verified)
	earlier := r.now()
	s.shell(t, `echo ruined > ../database`)
	r.are(verified)
	r.restoreDirectory(shape.NewRestore{Path: s.path + "/db.sql", AsOf: earlier})
	r.Eventually("the backup of the restored dump", func() bool { return r.to.shell(t, `cat desk/docs/db.sql || true`) == "good" })
	if got := s.shell(t, `cat db.sql`); got != "good" {
		t.Errorf("the restored dump is %q", got)
	}
}

func TestTwoDestinationsNeverDumpAtOnce(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `echo first > cv.txt`)
	s.runsBefore(`mkdir ../dumping || touch ../overlapped; seq 200000 > db.sql; date +%N >> db.sql; rmdir ../dumping`)
	for range 3 {
		r.are(verified, verified)
	}
	s.shell(t, `test ! -e ../overlapped`)
	for _, to := range []*backupEnd{nas, r.to} {
		if got := to.shell(t, `wc -l < desk/docs/db.sql`); got != "200001" {
			t.Errorf("%s has a dump of %s lines", to.dir, got)
		}
	}
}
