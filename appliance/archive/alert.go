package archive

// AlertKind names what an operator must know; a value of archive_alerts.kind.
type AlertKind string

// The kinds of alert. Package attention maps each to a condition.
const (
	AlertDuplicateDaemon   AlertKind = "duplicate_daemon"    // two databases answer to one daemon id (archive 2.5)
	AlertEpochChanged      AlertKind = "epoch_changed"       // the daemon's state database is another one
	AlertDaemonRolledBack  AlertKind = "daemon_rolled_back"  // the daemon runs an old copy of its database (archive 4.6)
	AlertControlRolledBack AlertKind = "control_rolled_back" // control runs an old copy of its database (archive 4.6)
	AlertCommandConflict   AlertKind = "command_conflict"    // one command id, two payloads
	AlertCommitConflict    AlertKind = "commit_conflict"     // the two sides disagree about a commit
	AlertStateLost         AlertKind = "state_lost"          // one side forgot what it had acknowledged
	AlertManual            AlertKind = "manual"              // a job is held for a person
	AlertPlaceholder       AlertKind = "placeholder"         // a daemon has a job that control does not know
	AlertUndecided         AlertKind = "undecided"           // archive 4.2 row 19: a defect
	AlertRouteQuarantine   AlertKind = "route_quarantine"    // a gap or conflict in a route's updates
	AlertClockSkew         AlertKind = "clock_skew"          // the daemon's clock is far off
	AlertMoveUnfinished    AlertKind = "move_unfinished"     // the copy of a move is made, and giving up the source copy failed
	AlertPurgeWaits        AlertKind = "purge_waits"         // the retention is over and the purge cannot begin
	AlertLastCopy          AlertKind = "last_copy"           // the target's copy is absent or changed: the trash may hold the last one
	AlertTorrentClient     AlertKind = "torrent_client"      // the daemon cannot use its torrent client
	AlertDaemonFailed      AlertKind = "daemon_failed"       // the daemon has said that it cannot go on
	AlertContentRoot       AlertKind = "content_root"        // a root of the daemon is not mounted
)

// DaemonFailure is the detail of AlertDaemonFailed.
const DaemonFailure = "its daemon has failed, as it does when ransomware or a bad disk damages its files"

// IsMismatch reports an alert which says that the records of a daemon and of the server have differed.
func (k AlertKind) IsMismatch() bool {
	switch k {
	case AlertEpochChanged, AlertDaemonRolledBack, AlertControlRolledBack, AlertCommandConflict, AlertStateLost, AlertPlaceholder:
		return true
	}
	return false
}
