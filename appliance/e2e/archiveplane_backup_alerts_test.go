package e2e

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/transport/api/shape"
)

// twoDirectories backs up two directories of one machine to one destination.
func twoDirectories(t *testing.T) (r *backupRig, both []*backupEnd) {
	r = newBackupRig(t)
	both = []*backupEnd{r.folder("desk", "/docs"), r.folder("desk", "/pics")}
	for _, s := range both {
		s.fill("the first version")
		s.Start()
		r.add(s, true)
	}
	r.are(verified, verified)
	return r, both
}

func (s *backupEnd) fill(text string) {
	for i := range 5 {
		s.Put("content", fmt.Sprint("2025/", i), fmt.Append(nil, text, s.dir, i))
	}
}

func (r *backupRig) awaitShortfalls(kind string, n int) {
	r.t.Helper()
	r.Eventually(fmt.Sprint(n, " shortfalls of kind ", kind), func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_shortfalls WHERE verdict = 'unmet' AND kind = ?`, kind) == n
	})
}

func TestOneDestinationThatTakesNoFilesIsOneAlert(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]string{
		"space":  "nas:/backup has no space, so new is not copied there",
		"failed": "the transfer of new from desk:/docs to nas:/backup failed: a disk is read-only",
	} {
		t.Run(kind, func(t *testing.T) {
			r, both := twoDirectories(t)
			alerts := r.catchAll()
			alerts.channel("trouble", "local", "system_trouble")
			r.to.beforeFiles(func(_ string, op beneath.Op, name string) error {
				if op == beneath.OpMkdir && strings.HasPrefix(name, "jobs/") {
					return syscall.EROFS
				}
				return nil
			})
			for i, s := range both {
				if name := s.dir.DaemonName(); kind == "space" {
					r.changePolicy(name, func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 50 })
					r.Do("POST", "/archive/policies/"+name+"/enable", `{"revision":2}`, 200, nil)
				}
				s.Put("content", "new/a", []byte(s.dir.Path))
				r.awaitShortfalls(kind, i+1)
				r.tells(alerts, want)
				r.passes(75 * time.Second)
			}
			alerts.got("all", want)
			if kind == "space" {
				r.Eventually("a message for each policy", func() bool {
					r.passes(5 * time.Second)
					return len(alerts.subjects("trouble")) == 2
				})
			}
		})
	}
}

func TestHoldsOfOneMachineAreOneIncident(t *testing.T) {
	r, both := twoDirectories(t)
	alerts := r.catchAll()
	for i, s := range both {
		s.fill("encrypted beyond all recognition")
		r.awaitShortfalls("held", i+1)
	}
	r.tells(alerts, "the backups of 2 items from desk are on hold")
	messages := alerts.hooks["all"].incidentMessages()
	for _, m := range messages {
		if m.incident != messages[0].incident {
			t.Errorf("several incidents: %+v", messages)
		}
	}
}

func TestARootWithoutItsMarkIsNotCalledUnmounted(t *testing.T) {
	r, both := twoDirectories(t)
	must(t, os.RemoveAll(both[0].Path("content", beneath.ControlDir)))
	r.awaitMissingRoot()
	alerts := r.catchAll()
	const want = "desk:/docs has lost its mark: a program such as ransomware has changed it"
	r.tells(alerts, want)
	alerts.got("all", want)
}

func TestASourceThatStopsOnARunningMachineIsReported(t *testing.T) {
	r, both := twoDirectories(t)
	alerts := r.catchAll()
	both[1].Stop()
	r.goesOffline(both[0].machine)
	r.passes(15 * time.Second)
	both[1].Start()
	r.online(both[1].machine)
	r.passes(time.Minute)
	alerts.got("all")

	r.tells(alerts, "desk:/docs is not backed up: its daemon has stopped, although desk is running")
	both[0].Start()
	r.tells(alerts, "Resolved: archive daemon desk:/docs is online again")
}

func TestAFolderThatMovesToAnotherDirectoryIsNotCalledDeleted(t *testing.T) {
	r, both := twoDirectories(t)
	alerts := r.catchAll()
	both[0].Put("content", "trip/a", []byte("a"))
	both[0].Put("content", "trip/b", []byte("b"))
	r.Eventually("the copy", func() bool {
		r.are(verified, verified)
		_, err := os.Stat(r.to.path + "/desk/docs/trip/b")
		return err == nil
	})
	r.are(verified, verified)
	must(t, os.Rename(both[0].Path("content", "trip"), both[1].Path("content", "trip")))
	r.are(verified+`; only the backup has "trip"`, verified)
	r.passes(3 * time.Minute)
	alerts.got("all")
}

func TestAJobThatWaitsForSpaceIsReported(t *testing.T) {
	r, both := twoDirectories(t)
	alerts := r.catchAll()
	alerts.channel("trouble", "local", "system_trouble")
	var isFull atomic.Bool
	isFull.Store(true)
	both[0].beforeFiles(func(_ string, op beneath.Op, name string) error {
		if isFull.Load() && op == beneath.OpMkdir && strings.HasPrefix(name, "jobs/") {
			return syscall.ENOSPC
		}
		return nil
	})
	both[0].Put("content", "new/a", []byte("a"))
	r.Do("POST", "/archive/folders/check", nil, 200, nil)
	const want = "the transfer of new from desk:/docs to nas:/backup waits, because a disk is full"
	r.tells(alerts, want)
	isFull.Store(false)
	r.tells(alerts, "Resolved: the job for new has completed")
	alerts.got("all", want)
	alerts.got("trouble")
}

func TestAnEmptyDirectoryWithAFullBackupIsNoAllClear(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Start()
	r.add(s, true)
	r.are("safe")
	alerts := r.catchAll()
	r.to.Put("content", "desk/docs/2025/a", []byte("from the machine before"))
	r.are("at_risk: the directory is empty")
	m := r.tells(alerts, "has stopped: the directory is empty, and only the backup has")
	if !strings.Contains(m.text, "`signalbox versions restore 'desk:/docs'`") {
		t.Errorf("the message is %q", m.text)
	}
}
