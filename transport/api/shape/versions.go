package shape

// VersionsQuery chooses old versions.
type VersionsQuery struct {
	Path   string      `json:"path" check:"required,max=4096" doc:"A file, a folder or a directory: absolute, or beginning with a root, a folder or DAEMON:"`
	Daemon UUID        `json:"daemon" doc:"Only the copy at this daemon"`
	Cursor IndexCursor `json:"cursor"`
	Limit  int64       `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// FileVersion is an old version of a file.
type FileVersion struct {
	Path     string `json:"path"`
	FullPath string `json:"full_path" doc:"With daemon and root, so that it fits no other folder"`
	DaemonID string `json:"daemon_id"`
	Daemon   string `json:"daemon"`
	Bytes    uint64 `json:"bytes"`
	Mtime    *Time  `json:"mtime"`
	Until    Time   `json:"until" doc:"The last time at which the copy had it; a restore as of this time brings it back"`
	Deleted  bool   `json:"deleted" doc:"No other version took its place"`
}

// VersionPage is a page of versions, by path and then the newest first.
type VersionPage struct {
	Page[FileVersion]
	Total      int      `json:"total"`
	TotalBytes uint64   `json:"total_bytes"`
	Unasked    []string `json:"unasked" doc:"Why the versions of some copies are not listed"`
}

// NewRestore asks for the preview of a restore.
type NewRestore struct {
	Path    string    `json:"path" check:"required,max=4096" doc:"A file or a directory: absolute, or beginning with a root, a folder or DAEMON:"`
	AsOf    Timestamp `json:"as_of,omitzero" doc:"Default: the last snapshot that has the path. While a large change to it waits for approval, 409 names both times"`
	From    UUID      `json:"from,omitzero" doc:"The daemon with the backup; default: the one with the latest snapshot"`
	To      UUID      `json:"to,omitzero" doc:"Default: the source of the backup"`
	Root    string    `json:"root,omitzero" check:"max=128" doc:"The content root there; default: that of the source, or the only one"`
	Beside  bool      `json:"beside,omitzero" doc:"Restore into a new directory at the top of that root"`
	Delete  bool      `json:"delete,omitzero" doc:"In place: also take away the files that did not exist then"`
	AddOnly bool      `json:"add_only,omitzero" doc:"In place: add the files that are missing, and replace none"`
	Start   bool      `json:"start,omitzero" doc:"Start it as soon as its preview has passed"`
	Approve bool      `json:"approve,omitzero" doc:"If the whole directory then equals the snapshot, also approve a large change that was waiting"`
}

// Restore brings files back from a backup.
type Restore struct {
	ID        string        `json:"id"`
	State     string        `json:"state" doc:"previewing, previewed, refused, running, completed, failed, undoing or undone"`
	Path      string        `json:"path" doc:"As it was asked for"`
	Beside    *string       `json:"beside" doc:"The name of the new directory; null in place"`
	Delete    bool          `json:"delete"`
	Parts     []RestorePart `json:"parts" doc:"One for each directory that is backed up"`
	Warnings  []string      `json:"warnings"`
	Error     *string       `json:"error" doc:"Why it has failed, or what it waits for"`
	CreatedBy string        `json:"created_by"`
	CreatedAt Time          `json:"created_at"`
}

// RestorePart is the restore of one directory, or of a path in it. Its counts are those of the preview.
type RestorePart struct {
	Name     string          `json:"name" doc:"With daemon and root"`
	From     JobPeer         `json:"from"`
	To       JobPeer         `json:"to"`
	Root     string          `json:"root" doc:"The content root there"`
	Holder   string          `json:"holder" doc:"The destination or daemon that it comes from"`
	Into     string          `json:"into" doc:"The directory, or else the daemon and its root"`
	AsOf     Time            `json:"as_of" doc:"The time of the snapshot"`
	Lacks    uint64          `json:"lacks" doc:"Paths that the snapshot has in an earlier version or not at all, as when its disk was full"`
	Added    uint64          `json:"added"`
	Replaced uint64          `json:"replaced"`
	Removed  uint64          `json:"removed"`
	Touched  uint64          `json:"touched" doc:"Directories, and files of which only attributes change"`
	Bytes    uint64          `json:"bytes" doc:"To fetch"`
	Changes  []RestoreChange `json:"changes" doc:"The first of those files, until it is started"`
	Problems []string        `json:"problems" doc:"What it could not do"`
}

// RestoreChange is what happens to one file.
type RestoreChange struct {
	Path   string `json:"path"`
	Change string `json:"change" doc:"added, replaced or removed"`
	Bytes  uint64 `json:"bytes"`
}

// Sum adds up the counts of the parts.
func (r *Restore) Sum() (all RestorePart) {
	for _, p := range r.Parts {
		all.Added, all.Replaced, all.Removed = all.Added+p.Added, all.Replaced+p.Replaced, all.Removed+p.Removed
		all.Touched, all.Bytes = all.Touched+p.Touched, all.Bytes+p.Bytes
		all.Changes, all.Problems = append(all.Changes, p.Changes...), append(all.Problems, p.Problems...)
	}
	return all
}

// Files counts those that the restore adds, replaces or removes.
func (p RestorePart) Files() uint64 { return p.Added + p.Replaced + p.Removed }

// SourceRestoreRequest asks what brings back the content that a policy's source has lost.
type SourceRestoreRequest struct {
	To UUID `json:"to,omitzero" doc:"Default: the policy's source"`
}

// SourceRestore has the batches that bring it back. Their routes exist.
type SourceRestore struct {
	To          JobPeer    `json:"to"`
	Batches     []Shipment `json:"batches"`
	Unavailable []string   `json:"unavailable" doc:"Content of which no daemon that is online has an intact copy"`
	Unknown     []string   `json:"unknown" doc:"Sentences that say why the source may have lost more than the server knows of"`

	Restores []NewRestore `json:"restores" doc:"For POST /archive/restores: they bring back the folders that the policy backs up"`
}

// Shipment is the selection of a transfer batch.
type Shipment struct {
	From      JobPeer  `json:"from"`
	Root      string   `json:"root,omitempty" doc:"The content root that these folders came from; absent if it is not known or no longer exists"`
	Resources []string `json:"resources"`
	Gaps      []string `json:"gaps" doc:"Sentences that name the files which are stale in these copies, or were never copied"`
	MayLink   bool     `json:"may_link" doc:"The route could deliver hard links, so the batch should stage by copy_sparse"`
}
