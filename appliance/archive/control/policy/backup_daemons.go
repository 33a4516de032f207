package policy

import (
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/refusal"
)

// What a backup says while one of its daemons has stopped, or its directory is missing.

// hasDestinationStopped reports a destination without a daemon on a machine that is running.
func (j *backupJudge) hasDestinationStopped() bool {
	return !j.target.Online && !j.target.Away.Disk && j.isOnline(j.p.Rule.Backup.To.Machine)
}

// refusedEnd reports a daemon that the server turns away, or that has another version. Unlike one that is off, it never comes back by itself.
func (s *Service) refusedEnd(b *Backup, source, target *batch.Machine) finding {
	for _, end := range []struct {
		dir    archive.Directory
		daemon *batch.Machine
	}{{b.To, target}, {b.From, source}} {
		if !end.daemon.Online && end.daemon.Mismatch != "" {
			return atRisk("signalbox daemons show "+end.daemon.Name, "%s", end.daemon.Mismatch)
		}
		if s.o.RefusalOf == nil {
			continue
		}
		switch r := s.o.RefusalOf(archive.DaemonRef{No: end.daemon.No, ID: end.daemon.ID}); r.Cause {
		case "":
		case refusal.CauseToken:
			return atRisk(b.AddCommand(), "the daemon of %s is refused: %s", end.dir, r.Why)
		default:
			return atRisk("signalbox daemons show "+end.daemon.Name, "the daemon of %s is refused: %s", end.dir, r.Why)
		}
	}
	return finding{}
}

// unconnected are the ends whose daemons have no connection. They count as online until the threshold, also after the server's start.
func (j *backupJudge) unconnected() (list []archive.Directory) {
	if j.isAttached == nil {
		return nil
	}
	if j.source.Online && !j.isAttached(j.source.No) {
		list = append(list, j.p.Rule.Backup.From)
	}
	if j.target.Online && !j.isAttached(j.target.No) {
		list = append(list, j.p.Rule.Backup.To)
	}
	return list
}

// noteUnconnected corrects a status that would claim work which no daemon is there to do.
func (j *backupJudge) noteUnconnected(s *BackupStatus) {
	if j.refused.state != "" {
		return
	}
	ends := j.unconnected()
	if len(ends) > 0 && s.State == BackupCopying {
		s.State, s.Reason = BackupWaiting, "the daemon of "+ends[0].String()+" is not connected"
	}
	for _, end := range ends {
		advice := "if the daemons on " + end.Machine + " have stopped, as after a restart without systemd, run there: " + j.p.Rule.Backup.AddCommand()
		if !slices.Contains(s.Advice, advice) {
			s.Advice = append(s.Advice, advice)
		}
	}
}

// missingAdvice has a step for each cause of a missing directory, since only the user knows which it is.
func (j *backupJudge) missingAdvice() []string {
	if !j.source.Away.Disk {
		return nil
	}
	from := j.p.Rule.Backup.From
	about := from.String() + ": "
	return []string{about + "if its disk is not mounted, mount it, and the backup continues", about + from.IfDeleted(), about + from.IfMoved()}
}
