package e2e

import (
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/jobsql"
	"signalbox/transport/api/shape"
)

const somePictures = `for y in 2024 2025 2026; do mkdir $y; for i in 1 2 3 4 5 6 7 8; do seq $i 99 > $y/$i; done; done`

// interrupts stops the daemon of a destination when it begins its part of the job that start causes.
func (r *backupRig) interrupts(to *backupEnd, start func()) {
	r.t.Helper()
	var reached atomic.Bool
	to.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op != beneath.OpMkdir || !strings.HasPrefix(name, "jobs/") {
			return nil
		}
		reached.Store(true)
		return syscall.ENOSPC // keeps the job at this step
	})
	start()
	r.Eventually("the job at "+to.Name, func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return reached.Load()
	})
	r.goesOffline(to.machine)
	to.beforeFiles(nil)
}

// comesBack starts the daemon, and moves the clocks until its interrupted job has ended.
func (r *backupRig) comesBack(to *backupEnd) {
	r.t.Helper()
	to.Start()
	r.Eventually("the interrupted job to end", func() bool {
		r.allClocksBy(time.Minute)
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Open) == 0
	})
}

func TestADestinationThatLeavesDuringARefreshHoldsUpNoOther(t *testing.T) {
	r, s, nas := withTwoDestinations(t, somePictures)
	usb := r.to
	r.askOnce(s, new(int64(30*24*3600)), 200)
	r.interrupts(usb, func() {
		s.shell(t, `echo first > 2026/a; echo edited > 2026/1; touch -d '2 hours ago' 2026/a 2026/1`)
	})
	const away = "waiting: the destination is away"
	r.are(verified, away)

	r.to = nas
	s.shell(t, `echo second > 2026/b; echo 'and more' >> 2026/a; rm 2026/2`)
	r.are(verified, away)
	r.mirrors(s, "desk/docs")

	r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
	s.shell(t, `echo spoilt > 2026/3; rm 2026/1`)
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	r.mirrors(s, "desk/docs")
	r.Do("POST", "/archive/policies/desk.docs/enable", `{"revision":1}`, 200, nil)

	r.to = usb
	r.comesBack(usb)
	r.are(verified, verified)
	r.mirrors(s, "desk/docs")
}

func TestARefreshThatEndsLateIsNotTheLatestBackup(t *testing.T) {
	r, s, nas := withTwoDestinations(t, somePictures)
	usb := r.to
	r.interrupts(usb, func() {
		s.shell(t, `echo old > 2026/a`)
	})
	r.are(verified, "at_risk")
	s.shell(t, `echo newer > 2026/a.new; mv 2026/a.new 2026/a`)
	r.are(verified, "at_risk")
	r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
	r.Do("POST", "/archive/policies/desk.docs-2/disable", fields{}, 200, nil)
	r.comesBack(usb)
	r.awaitFile(usb.path + "/desk/docs/2026/a")

	s.shell(t, `rm 2026/a`)
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	r.to = nas
	r.mirrors(s, "desk/docs")
}

func TestAFullDestinationHoldsUpNoOther(t *testing.T) {
	r, s, nas := withTwoDestinations(t, somePictures)
	nas.beforeFiles(func(_ string, op beneath.Op, name string) error {
		if op == beneath.OpMkdir && strings.HasPrefix(name, "jobs/") {
			return syscall.ENOSPC
		}
		return nil
	})
	s.shell(t, `echo first | tee 2025/a 2026/a`) // as many jobs as the source may have at work
	r.Eventually("two jobs that wait for space", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE state = 40 AND wait_reason = 30`) == 2
	})
	s.shell(t, `echo second > 2026/b`)
	r.are(`at_risk: "2025" and 1 more cannot be copied yet: job `, verified)
	r.mirrors(s, "desk/docs")

	r.Do("POST", "/archive/policies/desk.docs-2/disable", fields{}, 200, nil)
	s.shell(t, `rm 2026/b`)
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	_, err := os.Stat(s.path + "/2026/b")
	must(t, err)
}
