package valid

import (
	"math"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
)

const (
	maxBackupName = 128
	maxRetention  = 36500 * day
	// maxListed is more elements than a list of a call has, of those that no other rule bounds.
	maxListed = 10_000
)

// backupMessage is Message for those about backups.
func backupMessage(m proto.Message) error {
	switch m := m.(type) {
	case *pb.BackupRequest:
		return run(m, (*checker).backupRequest)
	case *pb.BackupResponse:
		return run(m, (*checker).backupResponse)
	case *pb.BackupScope:
		return run(m, (*checker).backupScope)
	case *pb.BackupSource:
		return run(m, (*checker).backupSource)
	case *pb.BackupOrigin:
		return run(m, (*checker).backupOrigin)
	case *pb.ScanSource:
		return run(m, (*checker).scanSource)
	case *pb.OfferBackup:
		return run(m, (*checker).offerBackup)
	case *pb.TakeSnapshot:
		return run(m, (*checker).takeSnapshot)
	case *pb.EvictedFiles:
		return run(m, (*checker).evictedFiles)
	case *pb.ApproveSnapshot:
		return run(m, (*checker).approveSnapshot)
	case *pb.ExpireSnapshots:
		return run(m, (*checker).expireSnapshots)
	case *pb.ScrubPart:
		return run(m, (*checker).scrubPart)
	case *pb.ScrubBackup:
		return run(m, (*checker).scrubBackup)
	case *pb.BackupQuery:
		return run(m, (*checker).backupQuery)
	case *pb.StoredBackup:
		return run(m, (*checker).storedBackup)
	case *pb.SnapshotInfo:
		return run(m, (*checker).snapshotInfo)
	case *pb.BackupReport:
		return run(m, (*checker).backupReport)
	case *pb.BackupProblem:
		return run(m, (*checker).backupProblem)
	case *pb.OldVersion:
		return run(m, (*checker).oldVersion)
	case *pb.RestoreFiles:
		return run(m, (*checker).restoreFiles)
	case *pb.RestoreReport:
		return run(m, (*checker).restoreReport)
	case *pb.RestoreChange:
		return run(m, (*checker).restoreChange)
	case *pb.MigrateRoot:
		return run(m, (*checker).migrateRoot)
	}
	return &Error{Code: pb.ErrorCode_ERROR_CODE_INTERNAL, Field: "message", Rule: "must be one of the schema"}
}

func (c *checker) backupRequest(m *pb.BackupRequest) {
	c.uuid("call_id", m.CallId)
	c.size("root_id", m.RootId, 0, maxBackupName)
	c.size("name", m.Name, 0, maxBackupName)
	optional(c, "scan", m.GetScan(), (*checker).scanSource)
	optional(c, "offer", m.GetOffer(), (*checker).offerBackup)
	optional(c, "take", m.GetTake(), (*checker).takeSnapshot)
	optional(c, "approve", m.GetApprove(), (*checker).approveSnapshot)
	optional(c, "expire", m.GetExpire(), (*checker).expireSnapshots)
	optional(c, "scrub", m.GetScrub(), (*checker).scrubBackup)
	optional(c, "query", m.GetQuery(), (*checker).backupQuery)
	optional(c, "restore", m.GetRestore(), (*checker).restoreFiles)
	optional(c, "migrate", m.GetMigrate(), (*checker).migrateRoot)
}

func (c *checker) backupResponse(m *pb.BackupResponse) {
	c.uuid("call_id", m.CallId)
	optional(c, "error", m.Error, (*checker).detail)
	c.hashOrEmpty("state_sha256", m.StateSha256)
	optional(c, "report", m.Report, (*checker).backupReport)
	each(c, "backups", m.Backups, (*checker).storedBackup)
	c.sizes("unmigrated_root_ids", m.UnmigratedRootIds, 1, maxBackupName)
	each(c, "snapshots", m.Snapshots, (*checker).snapshotInfo)
	each(c, "versions", m.Versions, (*checker).oldVersion)
	optional(c, "restore", m.Restore, (*checker).restoreReport)
	c.hashOrEmpty("snapshots_sha256", m.SnapshotsSha256)
	c.hashOrEmpty("earlier_sha256", m.EarlierSha256)
	c.spelledOrEmpty("path", m.Path)
}

func (c *checker) backupScope(m *pb.BackupScope) {
	c.sizes("paths", m.Paths, 1, pathrule.MaxPath)
	c.sizes("excludes", m.Excludes, 1, pathrule.MaxPath)
	c.sizes("replicated", m.Replicated, 0, maxBackupName)
}

func (c *checker) backupSource(m *pb.BackupSource) {
	c.size("daemon", m.Daemon, 0, maxBackupName)
	c.size("root_id", m.RootId, 0, maxBackupName)
	c.size("directory", m.Directory, 0, pathrule.MaxPath)
}

func (c *checker) backupOrigin(m *pb.BackupOrigin) {
	c.uuidOrEmpty("route_id", m.RouteId)
	c.uuid("call_id", m.CallId)
	c.hash("state_sha256", m.StateSha256)
}

func (c *checker) scanSource(m *pb.ScanSource) {
	c.uuidOrEmpty("route_id", m.RouteId)
	c.uuid("backup_id", m.BackupId)
	c.uuids("other_backup_ids", m.OtherBackupIds, maxListed)
	required(c, "scope", m.Scope, (*checker).backupScope)
	c.atMost("busy", len(m.Busy), archive.MaxBusyPaths)
	optional(c, "scrub", m.Scrub, (*checker).scrubPart)
}

func (c *checker) scrubPart(m *pb.ScrubPart) {
	c.must(m.From <= math.MaxUint16, "from", "must be below 65536")
	c.must(m.To <= math.MaxUint16 && (m.To == 0 || m.To > m.From), "to", "must be 0, or above from and below 65536")
	c.counter("bytes_per_second", m.BytesPerSecond)
}

func (c *checker) offerBackup(m *pb.OfferBackup) {
	c.uuidOrEmpty("route_id", m.RouteId)
	optional(c, "snapshot", m.Snapshot, (*checker).snapshotInfo)
}

func (c *checker) takeSnapshot(m *pb.TakeSnapshot) {
	required(c, "origin", m.Origin, (*checker).backupOrigin)
	required(c, "source", m.Source, (*checker).backupSource)
	required(c, "scope", m.Scope, (*checker).backupScope)
	c.counter("keep_free_bytes", m.KeepFreeBytes)
	c.must(m.ChangeLimit <= 100, "change_limit", "must be at most 100")
	each(c, "evicted", m.Evicted, (*checker).evictedFiles)
	c.uuids("forget", m.Forget, maxListed)
}

func (c *checker) evictedFiles(m *pb.EvictedFiles) {
	c.uuid("job_id", m.JobId)
	c.spelled("path", m.Path)
}

func (c *checker) approveSnapshot(m *pb.ApproveSnapshot) {
	c.must(m.ChangeLimit <= 100, "change_limit", "must be at most 100")
}

func (c *checker) expireSnapshots(m *pb.ExpireSnapshots) {
	c.duration("keep_versions", m.KeepVersions, maxRetention)
	c.duration("keep_deleted", m.KeepDeleted, maxRetention)
}

func (c *checker) scrubBackup(m *pb.ScrubBackup) {
	c.atMost("origins", len(m.Origins), archive.MaxOrigins)
	each(c, "origins", m.Origins, (*checker).backupOrigin)
	optional(c, "part", m.Part, (*checker).scrubPart)
}

func (c *checker) backupQuery(m *pb.BackupQuery) {
	chosen(c, "topic", m.Topic, pb.BackupTopic_name)
	c.spelledOrEmpty("path", m.Path)
	c.fileTime("as_of", m.AsOf)
}

func (c *checker) storedBackup(m *pb.StoredBackup) {
	c.size("root_id", m.RootId, 1, maxBackupName)
	c.size("name", m.Name, 0, maxBackupName)
	required(c, "source", m.Source, (*checker).backupSource)
}

func (c *checker) snapshotInfo(m *pb.SnapshotInfo) {
	c.must(m.Number >= 1, "number", "must be at least 1")
	c.counter("number", m.Number)
	c.must(m.TakenAt != nil, "taken_at", "is required")
	c.fileTime("taken_at", m.TakenAt)
	c.counter("files", m.Files)
	c.counter("bytes", m.Bytes)
	c.counter("pinned", m.Pinned)
	c.counter("lost_files", m.LostFiles)
	c.hashOrEmpty("tree_sha256", m.TreeSha256)
}

func (c *checker) backupReport(m *pb.BackupReport) {
	optional(c, "newest", m.Newest, (*checker).snapshotInfo)
	c.backupProblems(m.Problems)
	c.atMost("busy", len(m.Busy), archive.MaxBusyPaths)
}

func (c *checker) backupProblems(list []*pb.BackupProblem) {
	c.atMost("problems", len(list), len(pb.BackupProblemKind_name))
	each(c, "problems", list, (*checker).backupProblem)
}

func (c *checker) backupProblem(m *pb.BackupProblem) {
	chosen(c, "kind", m.Kind, pb.BackupProblemKind_name)
	c.atMost("paths", len(m.Paths), archive.MaxProblemPaths)
	c.sizes("paths", m.Paths, 0, MaxDetailValue)
	c.size("detail", m.Detail, 0, MaxDetailValue)
}

func (c *checker) oldVersion(m *pb.OldVersion) {
	c.spelled("path", m.Path)
	c.fileTime("mtime", m.Mtime)
	c.must(m.RetiredAt != nil, "retired_at", "is required")
	c.fileTime("retired_at", m.RetiredAt)
}

func (c *checker) restoreFiles(m *pb.RestoreFiles) {
	c.uuid("restore_id", m.RestoreId)
	chosen(c, "step", m.Step, pb.RestoreStep_name)
	c.must(m.Origin != nil || m.Step == pb.RestoreStep_RESTORE_STEP_UNDO, "origin", "is required")
	optional(c, "origin", m.Origin, (*checker).backupOrigin)
	c.spelledOrEmpty("path", m.Path)
	if m.Beside != "" {
		c.component("beside", m.Beside)
	}
	required(c, "scope", m.Scope, (*checker).backupScope)
}

func (c *checker) restoreReport(m *pb.RestoreReport) {
	each(c, "changes", m.Changes, (*checker).restoreChange)
	c.backupProblems(m.Problems)
}

func (c *checker) restoreChange(m *pb.RestoreChange) { c.spelled("path", m.Path) }

func (c *checker) migrateRoot(m *pb.MigrateRoot) {
	c.atMost("facts", len(m.Facts), archive.MaxFactsPart)
}

func (c *checker) spelledOrEmpty(field, s string) {
	if s != "" {
		c.spelled(field, s)
	}
}

func (c *checker) atMost(field string, n, most int) {
	c.must(n <= most, field, "must have at most "+itoa(most)+" elements")
}
