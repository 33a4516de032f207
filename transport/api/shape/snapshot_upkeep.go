package shape

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot/retention"
)

// WholeBackup names the backups of a directory.
type WholeBackup struct {
	Path   string `json:"path" check:"required,max=4096" doc:"A backed-up directory: absolute, or a root, also after DAEMON:"`
	Daemon UUID   `json:"daemon,omitzero" doc:"The daemon with the backup; default: all"`
}

// PruneRequest has snapshots expire now.
type PruneRequest struct {
	WholeBackup
	DryRun bool           `json:"dry_run,omitzero" doc:"Report what would go, and remove nothing"`
	Keep   *PruneKeepRule `json:"keep,omitzero" doc:"For this request alone; absent: the backup's own retention"`
}

// PruneKeepRule keeps what any of its parts keeps.
type PruneKeepRule struct {
	Thin            bool  `json:"thin,omitzero" doc:"All for two days, daily snapshots for three months, monthly ones after that"`
	VersionsSeconds int64 `json:"versions_seconds,omitzero" check:"min=1,max=3153600000" doc:"How long replaced files are kept; absent without thin: for ever"`
	DeletedSeconds  int64 `json:"deleted_seconds,omitzero" check:"min=1,max=3153600000" doc:"How long the last version of a deleted file is kept; absent: for ever"`
}

// Rule is nil for nil.
func (k *PruneKeepRule) Rule() *retention.Rule {
	if k == nil {
		return nil
	}
	return &retention.Rule{Thin: k.Thin, Versions: time.Duration(k.VersionsSeconds) * time.Second, Deleted: time.Duration(k.DeletedSeconds) * time.Second}
}

// BackupCopy is the backup of a directory at one destination.
type BackupCopy struct {
	Directory string  `json:"directory"`
	Holder    string  `json:"holder" doc:"The destination or daemon"`
	Failure   *string `json:"failure" doc:"Why it has not done this"`
}

// PruneResult is what a destination has removed, or would.
type PruneResult struct {
	BackupCopy
	Retention    string `json:"retention" doc:"What is kept, in words"`
	Removed      uint64 `json:"removed" doc:"Snapshots"`
	RemovedTimes []Time `json:"removed_times" doc:"Of the first 200"`
	Remaining    uint64 `json:"remaining" doc:"Snapshots"`
	DeletedFiles uint64 `json:"deleted_files" doc:"Whose last versions have reached their limit"`
	FreedFiles   uint64 `json:"freed_files"`
	FreedBytes   uint64 `json:"freed_bytes"`
}

// With adds a destination's report, which may be nil.
func (p PruneResult) With(r *pb.ExpiryReport) PruneResult {
	p.Removed, p.Remaining, p.DeletedFiles, p.FreedFiles, p.FreedBytes = r.GetRemoved(), r.GetRemaining(), r.GetDeletedFiles(), r.GetFiles(), r.GetBytes()
	p.RemovedTimes = []Time{}
	for _, t := range r.GetRemovedTimes() {
		p.RemovedTimes = append(p.RemovedTimes, Time(t.AsTime()))
	}
	if r.GetDetail() != "" {
		p.Failure = new("no snapshot expires while " + r.GetDetail())
	}
	return p
}

// BackupVerification is how the reading of a destination stands.
type BackupVerification struct {
	BackupCopy
	Running      bool     `json:"running"`
	Fraction     float64  `json:"fraction" doc:"Of one that is running"`
	Bytes        uint64   `json:"bytes" doc:"About how much it reads"`
	Lost         uint64   `json:"lost" doc:"Versions and trees of which the destination has no intact copy"`
	LostPaths    []string `json:"lost_paths" doc:"The first ones"`
	Corrupt      uint64   `json:"corrupt" doc:"Files on the destination whose bytes have changed, since that was last dismissed"`
	CorruptPaths []string `json:"corrupt_paths" doc:"The first ones"`
}
