package rebuild

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
)

// Selection says which copy is wanted. The zero value is the newest that no restore has abandoned.
type Selection struct {
	Backup    string    // see IsBackupID
	AsOf      time.Time // the newest data up to then
	Abandoned bool      // also consider what restores have abandoned
}

const stampLayout = "20060102T150405Z"

var backupID = regexp.MustCompile(`^(\d{8}T\d{6}Z(-\w+)?|signalbox-\d{8}T\d{6}Z\.db)$`)

// IsBackupID reports whether text has the form of an off-site backup's ID, of a backup's file name, or of the time in either.
func IsBackupID(text string) bool { return backupID.MatchString(text) }

func (s Source) isBackup(id string) bool {
	stamp := s.At.UTC().Format(stampLayout)
	return s.Kind != Litestream && (id == s.backupID || id == stamp || id == "signalbox-"+stamp+".db")
}

func (r *run) isNamed(s Source) bool { return s.isBackup(r.Backup) }

// historyOfBackup needs no decision between histories: naming a backup is one.
func (r *run) historyOfBackup(all []History, backups []Source) (History, error) {
	var ids []string
	for _, s := range backups {
		if s.Kind == Offsite && r.isNamed(s) {
			ids = append(ids, s.backupID)
		}
	}
	if len(ids) > 1 {
		return History{}, fault.New(fault.Conflict, "%s matches several backups; name one of %s", r.Backup, strings.Join(ids, ", "))
	}
	for _, h := range slices.Concat(candidates(all), all) {
		if slices.ContainsFunc(h.backups, r.isNamed) {
			return h, nil
		}
	}
	return History{}, fault.New(fault.NotFound, "no usable backup has the ID %s; nothing was changed. %s", r.Backup, available(backups))
}

// available helps where no server is left to list the backups.
func available(backups []Source) string {
	const most = 40
	var ids []string
	for _, s := range backups[:min(len(backups), most)] {
		ids = append(ids, s.id())
	}
	if len(backups) > most {
		ids = append(ids, fmt.Sprintf("and %d older", len(backups)-most))
	}
	return "Backups found: " + cmp.Or(strings.Join(ids, ", "), "none")
}

func (s Source) id() string { return cmp.Or(s.backupID, filepath.Base(s.Name)) }

// selected returns the copies to try, best first. Abandoned ones are among them with the reason, so that passing one is reported.
func (r *run) selected() ([]Source, error) {
	if r.Backup != "" {
		return slices.DeleteFunc(r.chosen.copies(), func(s Source) bool { return !r.isNamed(s) }), nil
	}
	restores := backup.InEffect(slices.Concat(r.chosen.record.Restores, r.restores))
	if r.Abandoned {
		restores = nil
	}
	var replicas, backups []Source
	for _, s := range r.chosen.backups {
		if r.AsOf.IsZero() || !s.At.After(r.AsOf) {
			s.abandonedBy = abandoning(restores, s)
			backups = append(backups, s)
		}
	}
	for _, s := range r.chosen.replicas {
		states, err := r.statesOf(s, restores)
		if err != nil {
			return nil, withoutReplica(err)
		}
		replicas = append(replicas, states...)
	}
	return merge(replicas, backups), nil
}

// statesOf returns the wanted state of a replica. If that is abandoned, the one to which the restore went back follows.
func (r *run) statesOf(replica Source, restores []backup.Restore) (states []Source, err error) {
	s, limit := replica, r.AsOf
	for {
		if !limit.IsZero() && s.At.After(limit) {
			s, err = replica.asOf(limit)
			if err != nil {
				return nil, err
			}
		}
		if s.At.IsZero() {
			if len(states) == 0 { // otherwise it is abandoned, which is reported if it is passed over
				r.Say("%s does not reach back to %s", replica.Name, utc(limit))
			}
			return states, nil
		}
		s.abandonedBy = abandoning(restores, s)
		states = append(states, s)
		if s.abandonedBy == nil {
			return states, nil
		}
		limit = s.abandonedBy.To
	}
}

// clockSkew allows for the store's clock, which dates the files of a replica.
const clockSkew = 5 * time.Minute

// abandoning returns the restore that has abandoned s, or nil.
func abandoning(restores []backup.Restore, s Source) *backup.Restore {
	for _, restore := range restores {
		covered := restore.Covers(s.At)
		if s.Kind == Litestream {
			covered = s.At.After(restore.To) && s.generation <= restore.Generation && s.At.Sub(restore.Until) <= clockSkew
		}
		if covered {
			return &restore
		}
	}
	return nil
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
