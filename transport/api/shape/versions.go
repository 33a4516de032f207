package shape

// VersionsQuery chooses old versions.
type VersionsQuery struct {
	Path   string      `json:"path" check:"required,max=4096" doc:"A folder, or a file or directory in it, such as photos/2026/a.jpg"`
	Daemon UUID        `json:"daemon" doc:"Only the copy at this daemon"`
	Cursor IndexCursor `json:"cursor"`
	Limit  int64       `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// FileVersion is an old version of a file.
type FileVersion struct {
	Path     string `json:"path"`
	DaemonID string `json:"daemon_id"`
	Daemon   string `json:"daemon"`
	Bytes    uint64 `json:"bytes"`
	Mtime    *Time  `json:"mtime"`
	Until    Time   `json:"until" doc:"The last time at which the copy had it; a restore as of this time brings it back"`
	Deleted  bool   `json:"deleted" doc:"No other version took its place"`
	JobID    string `json:"job_id" doc:"The refresh that made it an old version"`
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
	Into string  `json:"into" doc:"The directory below the root; empty for its top"`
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
}

// Shipment is the selection of a transfer batch.
type Shipment struct {
	From      JobPeer  `json:"from"`
	Root      string   `json:"root,omitempty" doc:"The content root that these folders came from; absent if it is not known or no longer exists"`
	Resources []string `json:"resources"`
	Gaps      []string `json:"gaps" doc:"Sentences that name the files which are stale in these copies, or were never copied"`
	MayLink   bool     `json:"may_link" doc:"The route could deliver hard links, so the batch should stage by copy_sparse"`
}
