package rebuild

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/ops/backup/offsite"
)

// The standings of a History.
const (
	Owner    = "owner"    // its server holds the present claim; a clone does too
	Replaced = "replaced" // its server holds an earlier one
	Unknown  = "unknown"  // nothing records whose the copies are
)

// History is the copies of one server's database, and of the servers that it was recovered from.
type History struct {
	ID, Standing, Server string

	record            offsite.History
	replicas, backups []Source // each newest first
	wrote             bool     // not all of them are inherited
	open              bool     // it may be production's
	doubtful          bool     // another server with its claim has uploaded nothing, and may be the original
}

func (h History) copies() []Source { return merge(h.replicas, h.backups) }

// Newest is the copy that would be recovered.
func (h History) Newest() Source { return h.copies()[0] }

func (h History) has(s Source) bool {
	return slices.ContainsFunc(h.replicas, s.is) || slices.ContainsFunc(h.backups, s.is)
}

func (h *History) add(s Source, own bool) {
	h.wrote = h.wrote || own
	if s.Kind == Litestream {
		h.replicas = append(h.replicas, s)
	} else {
		h.backups = append(h.backups, s)
	}
}

// completed is the record with the copies that it did not name.
func (h History) completed() offsite.History {
	record := h.record
	for _, s := range h.copies() {
		if s.Kind == Offsite && !record.HasBackup(s.backupID) {
			record.Inherited = append(slices.Clip(record.Inherited), s.backupID)
		}
		if s.Kind == Litestream && !slices.ContainsFunc(record.Replicas, s.within) {
			record.Replicas = append(slices.Clip(record.Replicas), offsite.Replica{Generation: s.generation})
		}
	}
	return record
}

func (s Source) is(other Source) bool { return s.Name == other.Name && s.backupID == other.backupID }

func (s Source) within(r offsite.Replica) bool {
	return r.Generation == s.generation && (r.Until.IsZero() || !s.At.After(r.Until))
}

// writer is the same for the copies that, going by their place and mark alone, one server made.
func (s Source) writer() string {
	switch {
	case s.Kind == Litestream:
		return fmt.Sprint("replica-", s.generation)
	case s.mark != "":
		return fmt.Sprintf("%s-%.8s", s.Kind, strings.ToLower(s.mark))
	}
	return s.Kind
}

// histories sorts the copies by what the bucket records of them. None of the results is empty.
func histories(c offsite.Catalog, replicas, backups []Source) []History {
	var all []History
	for _, record := range c.Histories {
		h := History{ID: fmt.Sprintf("%.8s", record.ID), Standing: Replaced, Server: record.Server.String(), record: record}
		if c.Owns(record) {
			h.Standing, h.open = Owner, true
		}
		all = append(all, h)
	}
	slices.SortStableFunc(all, func(a, b History) int { return int(b.record.Claim.Generation - a.record.Claim.Generation) })
	var rest History
	for _, s := range replicas {
		if !assignReplica(all, s) && !assignByOwner(all, c, s, replicas) {
			rest.add(s, true)
		}
	}
	for _, s := range backups {
		if !assignBackup(all, s) {
			rest.add(s, true)
		}
	}
	emptyOwner := slices.ContainsFunc(all, func(h History) bool { return h.Standing == Owner && len(h.copies()) == 0 })
	all = slices.DeleteFunc(all, func(h History) bool { return len(h.copies()) == 0 })
	for i, h := range all {
		newest := h.Newest()
		inherited := slices.ContainsFunc(all, func(o History) bool { return o.Standing == Owner && o.has(newest) })
		all[i].open = h.open || c.Undecided(h.record, newest.At, inherited)
		all[i].doubtful = emptyOwner && h.Standing == Owner
	}
	return withUnrecorded(all, rest, History{replicas: replicas, backups: backups})
}

// assignBackup knows a file in a directory by the time of its upload, unless two servers made one in that second.
func assignBackup(all []History, s Source) (found bool) {
	id := s.backupID
	if s.Kind == Directory {
		for _, h := range all {
			switch sent := h.record.BackupAt(s.At); {
			case id == "":
				id = sent
			case sent != "" && sent != id:
				return false
			}
		}
	}
	for i, h := range all {
		if h.record.HasBackup(id) {
			all[i].add(s, h.record.UploadOf(s.At) == id)
			found = true
		}
	}
	return found
}

func assignReplica(all []History, s Source) (found bool) {
	for i, h := range all {
		j := slices.IndexFunc(h.record.Replicas, s.within)
		if j >= 0 {
			all[i].add(s, h.record.Replicas[j].Until.IsZero())
			found = true
		}
	}
	return found
}

// assignByOwner places a replica that no history names, as version 0.3.0 left them: only an owner could begin one.
func assignByOwner(all []History, c offsite.Catalog, s Source, replicas []Source) bool {
	id := c.OwnerAt(s.since)
	byOwner := func(h History) bool { return h.record.Claim.ID == id }
	writer := slices.IndexFunc(all, byOwner)
	rival := func(other Source) bool { return concurrent(s, other) && c.OwnerAt(other.since) == id }
	if writer < 0 || slices.ContainsFunc(all[writer+1:], byOwner) || all[writer].recordsReplicaBefore(s) || slices.ContainsFunc(replicas, rival) {
		return false
	}
	all[writer].add(s, true)
	// If the present owner may have written the end of it, the times do not settle whose it is.
	last := c.OwnerAt(s.At)
	for i, h := range all {
		if !s.At.After(h.record.Ancestors[id]) {
			all[i].add(s, false)
		} else if h.Standing == Owner && h.record.Claim.ID == last {
			all[writer].open = true
		}
	}
	return true
}

// recordsReplicaBefore reports whether the history would have named the replica s, had its server written that.
func (h History) recordsReplicaBefore(s Source) bool {
	return slices.ContainsFunc(h.record.Replicas, func(r offsite.Replica) bool { return r.Until.IsZero() && r.Generation < s.generation })
}

// concurrent reports whether one replica was written to after a later one had begun.
func concurrent(a, b Source) bool {
	return a.generation < b.generation && a.At.After(b.since) || b.generation < a.generation && b.At.After(a.since)
}

// withUnrecorded adds the rest, of which the bucket says nothing. Without a sign of a second server they continue the one history.
// Otherwise each writer's are a history of their own, and a candidate if they are newer than another.
func withUnrecorded(all []History, rest, everything History) []History {
	if len(rest.copies()) == 0 {
		return all
	}
	open := candidates(all)
	if len(distinct(slices.Concat(open, branches(all)))) <= 1 && !contested(open, rest, everything) {
		only := History{ID: "all", Standing: Unknown}
		if len(open) == 1 {
			only = open[0]
		}
		only.replicas, only.backups, only.open = everything.replicas, everything.backups, true
		return []History{only}
	}
	for _, s := range rest.copies() {
		i := slices.IndexFunc(all, func(h History) bool { return h.ID == s.writer() })
		if i < 0 {
			newer := len(open) == 0 || slices.ContainsFunc(open, func(h History) bool { return s.At.After(h.Newest().At) })
			i, all = len(all), append(all, History{ID: s.writer(), Standing: Unknown, open: newer})
		}
		all[i].add(s, true)
	}
	for i, h := range all { // an unknown writer must not win only because the owner has no copies
		all[i].open = h.open || slices.ContainsFunc(open, func(o History) bool { return o.ID == h.ID })
	}
	return all
}

// contested reports whether the unrecorded copies show two servers at work at the same time.
func contested(open []History, rest, everything History) bool {
	for _, s := range rest.replicas {
		if concurrent(s, everything.replicas[0]) || slices.ContainsFunc(open, func(h History) bool { return h.recordsReplicaBefore(s) }) {
			return true
		}
	}
	return len(rest.backups) > 0 && interleaved(everything.backups)
}

// interleaved reports whether another server made a scheduled backup between two of the server that made the newest.
func interleaved(backups []Source) bool {
	var marks []string
	for _, s := range backups {
		if s.mark != "" {
			marks = append(marks, s.mark)
		}
	}
	marks = slices.Compact(marks)
	return len(marks) > 0 && slices.Contains(marks[1:], marks[0])
}
