package offsite

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
)

// Status is how off-site backups stand; zero if they are off.
type Status struct {
	Location     string
	Backups      []Backup  // as last listed
	Last, Tested time.Time // when the server's newest was made; when a restore test last passed
	Pending      int
	Lost         bool   // the bucket has lost backups or the claim
	Unreached    bool   // since the start
	Synced       bool   // nothing was left to do, at some time since the start
	Stopped      bool   // another server has taken over
	Trouble      string // "" if there is none, or if Stopped
	MayPass      bool   // a brief outage would explain the Trouble
	Outage       string // an outage that is more than brief, also before it counts as Trouble
}

// Status touches neither disk nor network.
func (u *Uploader) Status() Status {
	if u == nil {
		return Status{}
	}
	s := u.own.state.get()
	s.Error = cmp.Or(s.Error, textOf(u.own.outage()))
	isOverdue := !s.Waiting.IsZero() && u.own.clock.Now().Sub(s.Waiting) > max(cmp.Or(u.o.Every, 24*time.Hour), time.Hour)
	if s.Error == "" && isOverdue {
		s.Error = "no upload has finished since " + s.Waiting.UTC().Format(timeLayout)
	}
	status := s.status()
	status.Unreached = !u.own.wasReached()
	status.Synced = u.hasSynced.Load()
	if err := u.own.checks.lasting(); err != nil {
		s.Error = textOf(err)
		status.Outage = s.status().Trouble
	}
	uploadsFail := isOverdue || u.turns.lasting() != nil || u.turns.isRefusal()
	testsFail := s.Test.FailedID != "" || s.Test.Error != "" && u.cutTests.Load() != 1
	status.MayPass = status.Outage == "" && !uploadsFail && !testsFail && s.unsent() == ""
	return status
}

// SavedStatus is what the stopped server of dataDir knew last.
func SavedStatus(dataDir string) (Status, error) {
	s, err := readState(dataDir)
	return s.status(), err
}

func (s state) isForeign(b Backup) bool { return s.History.ID != "" && !s.History.HasBackup(b.ID) }

// newest is the first good backup of the server's history, an abandoned one only for want of others; zero if there is none.
func (s state) newest() Backup {
	var abandoned Backup
	for _, b := range s.Backups {
		switch {
		case b.Problem != "" || s.isForeign(b):
		case s.isAbandoned(b):
			abandoned = cmp.Or(abandoned, b)
		default:
			return b
		}
	}
	return abandoned
}

// unsent names a damaged backup for which no newer one has arrived; "" if there is none.
func (s state) unsent() string {
	for _, d := range s.Damaged {
		if d.At.After(s.newest().At) {
			return d.Name
		}
	}
	return ""
}

func (s state) status() Status {
	out := Status{Location: s.Location, Last: s.newest().At, Tested: s.Test.Passed, Pending: s.Pending, Stopped: s.ReplacedBy.ID != ""}
	for _, b := range s.Backups {
		b.Foreign, b.Abandoned = s.isForeign(b), s.isAbandoned(b)
		out.Backups = append(out.Backups, b)
	}
	out.Lost = s.Loss != loss{}
	last := "No off-site backup is known."
	if !out.Last.IsZero() {
		last = "The newest off-site backup is from " + out.Last.Format(timeLayout) + "."
	}
	switch {
	case out.Stopped:
	case s.Error != "":
		out.Trouble = fmt.Sprintf("Off-site backups are failing: %s. %s The server keeps trying.", s.Error, last)
	case s.unsent() != "":
		out.Trouble = fmt.Sprintf("The local backup %s is damaged, so it was not sent off-site. %s Check the disk, and run `signalbox backups create`.",
			s.unsent(), last)
	case s.Test.Error != "":
		out.Trouble = "The restore test of the off-site backup failed: " + s.Test.Error +
			". Run `signalbox backups verify --offsite` to try again; `signalbox backups create` sends a new backup."
	}
	if !out.Stopped {
		out.Trouble = strings.TrimSpace(s.Loss.trouble() + " " + out.Trouble)
	}
	out.Trouble = strings.TrimSpace(s.cloneTrouble() + " " + out.Trouble)
	return out
}

// textOf fits an error into a sentence of the status.
func textOf(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	if f := (*fault.Error)(nil); errors.As(err, &f) {
		text = fault.Message(f)
	}
	return fmt.Sprintf("%.1000s", strings.Join(strings.Fields(text), " "))
}
