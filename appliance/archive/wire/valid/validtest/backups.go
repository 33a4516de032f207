package validtest

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
)

func snapshotInfo() *pb.SnapshotInfo {
	return &pb.SnapshotInfo{Number: 9, TakenAt: at(20), Files: 3, Bytes: 4096, Pinned: 7, TreeSha256: Hash(31), LostFiles: 2, AsOf: at(20),
		IsPinned: true, Unread: 1, Changes: &pb.ChangeCounts{Added: 1, Changed: 2, Removed: 3, Renamed: 4}}
}

func snapshotFile() *pb.SnapshotFile {
	return &pb.SnapshotFile{Path: "cv.txt", Bytes: 12, Mtime: at(19), AsOf: at(20), Until: at(21), Directory: true, LinkText: "../cv", Sha256: Hash(34),
		Change: pb.FileChange_FILE_CHANGE_RENAMED, RenamedFrom: "life.txt", Evicted: true}
}

func backupSource() *pb.BackupSource {
	return &pb.BackupSource{Daemon: "box", RootId: "docs", Directory: "/home/ana/Documents"}
}

func retention() *pb.Retention {
	return &pb.Retention{KeepVersions: seconds(86400), KeepDeleted: seconds(172800), Thin: true}
}

// backupRequests has one of each operation.
func backupRequests() map[string]*pb.BackupRequest {
	scope := func() *pb.BackupScope {
		return &pb.BackupScope{Paths: []string{"20*"}, Excludes: []string{"tmp"}, Ignore: []string{"*.o"}, Replicated: []string{"desk"}, BesideTorrents: true,
			IgnoreFromTop: true}
	}
	origin := func() *pb.BackupOrigin {
		return &pb.BackupOrigin{RouteId: UUID(4), CallId: UUID(61), StateSha256: Hash(30)}
	}
	all := map[string]*pb.BackupRequest{
		"cancel": {},
		"before": {Operation: &pb.BackupRequest_Before{Before: &pb.RunBefore{}}},
		"scan": {Operation: &pb.BackupRequest_Scan{Scan: &pb.ScanSource{RouteId: UUID(4), BackupId: UUID(62), OtherBackupIds: []string{UUID(63)},
			Scope: scope(), Scrub: &pb.ScrubPart{From: 512, BytesPerSecond: 1 << 20}, Busy: []string{"app.log"}}}},
		"offer": {Operation: &pb.BackupRequest_Offer{Offer: &pb.OfferBackup{RouteId: UUID(4), Snapshot: snapshotInfo()}}},
		"take": {Operation: &pb.BackupRequest_Take{Take: &pb.TakeSnapshot{Origin: origin(), Source: backupSource(), Scope: scope(), KeepFreeBytes: 1 << 30,
			ChangeLimit: 50, AcceptMounts: true, Evicted: []*pb.EvictedFiles{{JobId: UUID(64), Path: "films"}}, Forget: []string{UUID(65)},
			Retention: retention()}}},
		"approve": {Operation: &pb.BackupRequest_Approve{Approve: &pb.ApproveSnapshot{Seen: 9, ChangeLimit: 50}}},
		"expire":  {Operation: &pb.BackupRequest_Expire{Expire: &pb.ExpireSnapshots{Retention: retention(), DryRun: true}}},
		"scrub":   {Operation: &pb.BackupRequest_Scrub{Scrub: &pb.ScrubBackup{Repair: true, Part: &pb.ScrubPart{To: 512}, Origins: []*pb.BackupOrigin{origin()}}}},
		"query": {Operation: &pb.BackupRequest_Query{Query: &pb.BackupQuery{Topic: pb.BackupTopic_BACKUP_TOPIC_VERSIONS, Path: "cv.txt", AsOf: at(21),
			Offset: 50, Limit: 20, Since: at(19), Words: "tax 2025", WithNewest: true}}},
		"fetch": {Operation: &pb.BackupRequest_Fetch{Fetch: &pb.FetchContents{Path: "taxes", AsOf: at(21), PagesSha256: []string{Hash(31)},
			Files: []*pb.SnapshotFile{snapshotFile()}, Verify: true}}},
		"fetch_more": {Operation: &pb.BackupRequest_FetchMore{FetchMore: UUID(67)}},
		"restore": {Operation: &pb.BackupRequest_Restore{Restore: &pb.RestoreFiles{RestoreId: UUID(66), Step: pb.RestoreStep_RESTORE_STEP_APPLY,
			Origin: origin(), Path: "taxes", Beside: "restored", Delete: true, AddOnly: true, Scope: scope()}}},
		"migrate": {Operation: &pb.BackupRequest_Migrate{Migrate: &pb.MigrateRoot{Facts: []byte("}"), Offset: 1, Last: true}}},
	}
	for _, q := range all {
		q.CallId, q.RootId, q.Name = UUID(60), "archive", "box-docs"
	}
	return all
}

func backupResponse() *pb.BackupResponse {
	problems := func() []*pb.BackupProblem {
		return []*pb.BackupProblem{{Kind: pb.BackupProblemKind_BACKUP_PROBLEM_KIND_UNREADABLE, Count: 2, Paths: []string{"private"}, Detail: "permission denied"}}
	}
	return &pb.BackupResponse{CallId: UUID(60), Error: Failure(), StateSha256: Hash(30), SnapshotsSha256: Hash(32), EarlierSha256: Hash(33), Total: 1, TotalBytes: 12, Path: "cv.txt",
		BeforeFailure: "exit status 1",
		Report:        &pb.BackupReport{Newest: snapshotInfo(), Problems: problems(), Busy: []string{"app.log"}},
		Backups:       []*pb.StoredBackup{{RootId: "archive", Name: "box-docs", Source: backupSource()}}, UnmigratedRootIds: []string{"old"},
		Kept: &pb.HistoryReport{Bytes: 12, Retention: retention(), Expired: &pb.ExpiryReport{Removed: 1, RemovedTimes: []*timestamppb.Timestamp{at(18)},
			Remaining: 2, DeletedFiles: 3, Files: 4, Bytes: 5, Detail: "the clock is in doubt"}},
		Snapshots: []*pb.SnapshotInfo{snapshotInfo()},
		Files:     []*pb.SnapshotFile{snapshotFile()}, File: snapshotFile(), Warning: "a tree is damaged", Data: []byte("text"),
		Restore: &pb.RestoreReport{Added: 1, Replaced: 2, Removed: 3, Touched: 4, Bytes: 12, Problems: problems(),
			Changes: []*pb.RestoreChange{{Path: "cv.txt", Bytes: 12, Before: true, After: true}}}}
}
