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
	JobID    string `json:"job_id" doc:"The refresh that made it an old version; empty for a loose file or a whole folder that was deleted"`
}

// VersionPage is a page of versions, by path and then the newest first.
type VersionPage struct {
	Page[FileVersion]
	Total      int      `json:"total"`
	TotalBytes uint64   `json:"total_bytes"`
	Unasked    []string `json:"unasked" doc:"Why the versions of some copies are not listed"`
}

// RestoreRequest asks for the preview of a restore.
type RestoreRequest struct {
	Path   string    `json:"path" check:"required,max=4096" doc:"A folder, or a file or directory in it"`
	AsOf   Timestamp `json:"as_of,omitzero" doc:"Default: the latest time at which the copy had the path"`
	From   UUID      `json:"from,omitzero" doc:"The daemon with the copy; default: one that is online"`
	To     UUID      `json:"to,omitzero" doc:"Default: the source of the copy"`
	Root   string    `json:"root,omitzero" check:"max=128" doc:"The content root there; default: that of the folder, or the only one"`
	Beside bool      `json:"beside,omitzero" doc:"Restore into a new directory beside the folder"`
	Delete bool      `json:"delete,omitzero" doc:"In place: also move the files that did not exist then to the trash"`
}

// RestorePreview is the preview of a restore.
type RestorePreview struct {
	Preview
	Path string  `json:"path"`
	AsOf Time    `json:"as_of"`
	From JobPeer `json:"from"`
	To   JobPeer `json:"to"`
	Root string  `json:"root,omitempty" doc:"The content root there, if it is known before the preview"`
	Into string  `json:"into" doc:"The directory below the root; empty for its top"`
}

// NewRestore asks for the preview of any restore.
type NewRestore struct {
	Path    string          `json:"path,omitzero" check:"max=4096" doc:"A file, a folder or a directory: absolute, or beginning with a root, a folder or DAEMON:"`
	AsOf    Timestamp       `json:"as_of,omitzero" doc:"Default: the latest time at which the copy had the path"`
	From    UUID            `json:"from,omitzero" doc:"The daemon with the copy; default: one that is online"`
	To      UUID            `json:"to,omitzero" doc:"Default: the source of the copy"`
	Root    string          `json:"root,omitzero" check:"max=128" doc:"The content root there; default: that of each folder, or the only one"`
	Beside  bool            `json:"beside,omitzero" doc:"Restore into a new directory beside the folders"`
	Delete  bool            `json:"delete,omitzero" doc:"In place: also move the files and folders that did not exist then to the trash"`
	Folders []RestoreFolder `json:"folders,omitzero" check:"max=10000" doc:"In place of path: whole folders in their latest state, as a policy's restore names them"`
}

// RestoreFolder is one copy to restore.
type RestoreFolder struct {
	From       UUID   `json:"from" check:"required"`
	ResourceID string `json:"resource_id" check:"required,max=160"`
	Root       string `json:"root,omitzero" check:"max=128" doc:"The content root to restore it to; default: the only one"`
	AddOnly    bool   `json:"add_only,omitzero" doc:"Add the files that the folder lacks there, and replace none"`
}

// IncompleteFolder is one that a restore of its missing files completes.
type IncompleteFolder struct {
	From       JobPeer `json:"from"`
	ResourceID string  `json:"resource_id"`
	Root       string  `json:"root"`
	Text       string  `json:"text" doc:"Its sentence in partial"`
}

// Restore is a restore that waits for its confirmation. It has one of the two fields.
type Restore struct {
	Preview *RestorePreview `json:"preview,omitempty" doc:"Of one folder or a part of it; start it with POST /jobs"`
	Batch   *Batch          `json:"batch,omitempty" doc:"Of a directory, with an item for each folder; start it with POST /batches/{id}/start"`
}

// SourceRestoreRequest asks what brings back the content that a policy's source has lost.
type SourceRestoreRequest struct {
	To UUID `json:"to,omitzero" doc:"Default: the policy's source"`
}

// SourceRestore has the batches that bring it back. Their routes exist.
type SourceRestore struct {
	To          JobPeer    `json:"to"`
	Batches     []Shipment `json:"batches"`
	Unavailable []string   `json:"unavailable" doc:"Content of which no daemon that is online has an intact copy"`
	Partial     []string   `json:"partial" doc:"Sentences that name what the batches do not bring back, such as the lost files of a folder that exists again"`
	Unknown     []string   `json:"unknown" doc:"Sentences that say why the source may have lost more than the server knows of"`

	Incomplete []IncompleteFolder `json:"incomplete" doc:"Those of partial that POST /archive/restores takes, with add_only"`
}

// Shipment is the selection of a transfer batch.
type Shipment struct {
	From      JobPeer  `json:"from"`
	Root      string   `json:"root,omitempty" doc:"The content root that these folders came from; absent if it is not known or no longer exists"`
	Resources []string `json:"resources"`
	Folders   []string `json:"folders" doc:"Those of the resources that POST /archive/restores takes"`
	Gaps      []string `json:"gaps" doc:"Sentences that name the files which are stale in these copies, or were never copied"`
	MayLink   bool     `json:"may_link" doc:"The route could deliver hard links, so the batch should stage by copy_sparse"`
}
