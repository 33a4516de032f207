package shape

import (
	"path"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/optional"
)

// BackupPath is a path in a backup.
type BackupPath struct {
	Path   string `json:"path" check:"required,max=4096" doc:"A backed-up directory or something in it: absolute, or beginning with a root, a folder or DAEMON:"`
	Daemon UUID   `json:"daemon,omitzero" doc:"The daemon with the backup; default: the one with the latest snapshot"`
}

// SnapshotsQuery asks for a page about a path.
type SnapshotsQuery struct {
	BackupPath
	Cursor IndexCursor `json:"cursor"`
	Limit  int64       `json:"limit" check:"min=1" doc:"Clamped to the largest page; a page may be shorter"`
}

// SnapshotFilesQuery asks for a directory.
type SnapshotFilesQuery struct {
	SnapshotsQuery
	AsOf Timestamp `json:"as_of" doc:"Default: the last snapshot that has the path"`
}

// SnapshotChangesQuery asks for the difference of two snapshots.
type SnapshotChangesQuery struct {
	SnapshotsQuery
	AsOf  Timestamp `json:"as_of" doc:"The later snapshot; default: the newest"`
	Since Timestamp `json:"since" doc:"The earlier snapshot; default: the one before the later one"`
}

// SnapshotSearchQuery looks for names.
type SnapshotSearchQuery struct {
	SnapshotsQuery
	Q string `json:"q" check:"required,max=255" doc:"Words that the name has, in any case. One with a slash is looked for in the whole path"`
}

// SnapshotVersionsQuery asks for the versions of files.
type SnapshotVersionsQuery struct{ SnapshotsQuery }

// SnapshotDownload names a version.
type SnapshotDownload struct {
	BackupPath
	AsOf Timestamp `json:"as_of,omitzero" doc:"Default: the last snapshot that has the path. While a large change to it waits for approval, 409 names both times"`
}

// SnapshotFetch asks for trees and contents by their hashes.
type SnapshotFetch struct {
	SnapshotDownload
	Pages  []string        `json:"pages,omitzero" check:"max=256" limit:"each=64" doc:"The SHA-256 of pages of trees"`
	Files  []WantedContent `json:"files,omitzero" check:"max=256"`
	Verify bool            `json:"verify,omitzero" doc:"Read each file before it is sent"`
}

// WantedContent is the content of one file.
type WantedContent struct {
	Path   string `json:"path" check:"required,max=4096" doc:"Below the backed-up directory"`
	Bytes  int64  `json:"bytes" check:"min=0"`
	SHA256 string `json:"sha256" check:"required,max=64"`
}

// Snapshot is one recorded state of a directory.
type Snapshot struct {
	AsOf    Time          `json:"as_of" doc:"When it was taken. As as_of it selects exactly this one; it has a fraction only if it shares its second"`
	Files   uint64        `json:"files" doc:"Of the whole directory"`
	Bytes   uint64        `json:"bytes" doc:"Of the whole directory"`
	Pinned  bool          `json:"pinned" doc:"The plain copy stays at it, because of a large change"`
	Unread  uint64        `json:"unread" doc:"Paths that could not be read; it has their earlier versions, if any"`
	Changes *ChangeCounts `json:"changes" doc:"In a list of snapshots: at the path, since the one before it. Null elsewhere, and if a tree is damaged"`
}

// ChangeCounts are those of files, links and empty directories.
type ChangeCounts struct {
	Added   uint64 `json:"added"`
	Changed uint64 `json:"changed"`
	Removed uint64 `json:"removed"`
	Renamed uint64 `json:"renamed"`
}

// SnapshotFile is a file, link or directory of a snapshot.
type SnapshotFile struct {
	Path        string  `json:"path" doc:"Below the backed-up directory. Backslashes, control characters and bytes that are not UTF-8 are written as \\xNN"`
	FullPath    string  `json:"full_path" doc:"As the path of another request, or of a restore"`
	Kind        string  `json:"kind" doc:"file, directory or link"`
	Bytes       uint64  `json:"bytes"`
	Mtime       *Time   `json:"mtime"`
	SHA256      *string `json:"sha256" doc:"Of a file"`
	Target      *string `json:"target" doc:"Of a link"`
	AsOf        Time    `json:"as_of" doc:"Selects this version, for a download or a restore"`
	Change      *string `json:"change" doc:"added, changed, removed or renamed. Of a version or a match: what happened to it later; null if the newest snapshot has it"`
	RenamedFrom *string `json:"renamed_from"`
	Evicted     bool    `json:"evicted" doc:"In a directory's list: only the backup has it"`
}

// BackupPlace says where a page was read.
type BackupPlace struct {
	Directory string   `json:"directory" doc:"The backed-up directory, so that it fits no other"`
	Path      string   `json:"path" doc:"What was asked for, below that; empty for the directory itself"`
	DaemonID  string   `json:"daemon_id" doc:"Pass it as daemon, so that the next request reads the same backup"`
	Holder    string   `json:"holder" doc:"The destination or daemon"`
	Warnings  []string `json:"warnings" doc:"Destinations that were not asked, and damage that was passed over"`
}

// SnapshotPage is a page of snapshots, the newest first.
type SnapshotPage struct {
	Page[Snapshot]
	BackupPlace
	Total uint64 `json:"total"`
}

// SnapshotFilePage is a page of files, by path and then the newest first.
type SnapshotFilePage struct {
	Page[SnapshotFile]
	BackupPlace
	Total      uint64        `json:"total"`
	TotalBytes uint64        `json:"total_bytes"`
	File       *SnapshotFile `json:"file" doc:"In a directory's list: the path itself"`
	Snapshot   *Snapshot     `json:"snapshot" doc:"The one that is listed, or the later one of two"`
	Since      *Snapshot     `json:"since" doc:"The earlier one of two; null if there is none, so that everything is added"`
}

// The rest converts to and from the messages of a destination, for the server and for a command that reads the disk itself.

// BackupQuery is a pointer to one of the queries above.
type BackupQuery interface {
	Paging() *SnapshotsQuery
	// Message lacks the path.
	Message() *pb.BackupQuery
}

// Paging implements BackupQuery.
func (q *SnapshotsQuery) Paging() *SnapshotsQuery { return q }

func (q *SnapshotsQuery) about(topic pb.BackupTopic) *pb.BackupQuery {
	return &pb.BackupQuery{Topic: topic, Offset: uint64(max(q.Cursor.Or(0), 0)), Limit: uint64(q.Limit)}
}

// Message implements BackupQuery.
func (q *SnapshotsQuery) Message() *pb.BackupQuery { return q.about(pb.BackupTopic_BACKUP_TOPIC_LOG) }

// Message implements BackupQuery.
func (q *SnapshotFilesQuery) Message() *pb.BackupQuery {
	m := q.about(pb.BackupTopic_BACKUP_TOPIC_FILES)
	m.AsOf = q.AsOf.Message()
	return m
}

// Message implements BackupQuery.
func (q *SnapshotChangesQuery) Message() *pb.BackupQuery {
	m := q.about(pb.BackupTopic_BACKUP_TOPIC_CHANGES)
	m.AsOf, m.Since = q.AsOf.Message(), q.Since.Message()
	return m
}

// Message implements BackupQuery.
func (q *SnapshotSearchQuery) Message() *pb.BackupQuery {
	m := q.about(pb.BackupTopic_BACKUP_TOPIC_SEARCH)
	m.Words = strings.ToValidUTF8(q.Q, "\uFFFD")
	return m
}

// Message implements BackupQuery.
func (q *SnapshotVersionsQuery) Message() *pb.BackupQuery {
	m := q.about(pb.BackupTopic_BACKUP_TOPIC_VERSIONS)
	m.WithNewest = true
	return m
}

// Message is nil for an absent time.
func (s Timestamp) Message() *timestamppb.Timestamp {
	if s == "" {
		return nil
	}
	return timestamppb.New(s.Time())
}

// FullPath names a path below the backed-up directory.
func (p BackupPlace) FullPath(below string) string { return path.Join(p.Directory, below) }

func (p BackupPlace) of(r *pb.BackupResponse) BackupPlace {
	if p.Path, p.Warnings = r.GetPath(), append([]string{}, p.Warnings...); r.GetWarning() != "" {
		p.Warnings = append(p.Warnings, "some of the history is left out: "+r.GetWarning())
	}
	return p
}

func pageOf[M, T any](q *pb.BackupQuery, total uint64, list []M, show func(M) T) Page[T] {
	page := Page[T]{Items: []T{}}
	for _, m := range list {
		page.Items = append(page.Items, show(m))
	}
	if end := q.GetOffset() + uint64(len(list)); end < total {
		page.NextCursor = new(strconv.FormatUint(end, 10))
	}
	return page
}

// Snapshots shows the response to a query for the log.
func (p BackupPlace) Snapshots(q *pb.BackupQuery, r *pb.BackupResponse) SnapshotPage {
	return SnapshotPage{Page: pageOf(q, r.GetTotal(), r.GetSnapshots(), showSnapshot), BackupPlace: p.of(r), Total: r.GetTotal()}
}

// Files shows the response to a query for files.
func (p BackupPlace) Files(q *pb.BackupQuery, r *pb.BackupResponse) SnapshotFilePage {
	out := SnapshotFilePage{Page: pageOf(q, r.GetTotal(), r.GetFiles(), p.showFile), BackupPlace: p.of(r), Total: r.GetTotal(), TotalBytes: r.GetTotalBytes()}
	if r.GetFile() != nil {
		out.File = new(p.showFile(r.GetFile()))
	}
	if list := r.GetSnapshots(); len(list) > 0 {
		if out.Snapshot = new(showSnapshot(list[0])); len(list) > 1 {
			out.Since = new(showSnapshot(list[1]))
		}
	}
	return out
}

func showSnapshot(s *pb.SnapshotInfo) Snapshot {
	out := Snapshot{AsOf: Time(s.GetAsOf().AsTime()), Files: s.GetFiles(), Bytes: s.GetBytes(), Pinned: s.GetIsPinned(), Unread: s.GetUnread()}
	if c := s.GetChanges(); c != nil {
		out.Changes = &ChangeCounts{Added: c.GetAdded(), Changed: c.GetChanged(), Removed: c.GetRemoved(), Renamed: c.GetRenamed()}
	}
	return out
}

func (p BackupPlace) showFile(f *pb.SnapshotFile) SnapshotFile {
	out := SnapshotFile{Path: f.GetPath(), FullPath: p.FullPath(f.GetPath()), Kind: "file", Bytes: f.GetBytes(), SHA256: optional.Of(f.GetSha256()),
		Target: optional.Of(f.GetLinkText()), AsOf: Time(f.GetAsOf().AsTime()), RenamedFrom: optional.Of(f.GetRenamedFrom()), Evicted: f.GetEvicted()}
	if f.GetDirectory() {
		out.Kind = "directory"
	} else if out.Target != nil {
		out.Kind = "link"
	}
	if f.GetMtime() != nil {
		out.Mtime = new(Time(f.GetMtime().AsTime()))
	}
	if f.GetChange() != pb.FileChange_FILE_CHANGE_UNSPECIFIED {
		out.Change = new(strings.ToLower(strings.TrimPrefix(f.GetChange().String(), "FILE_CHANGE_")))
	}
	return out
}
