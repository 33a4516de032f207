package shape

// ArchiveError is an ErrorDetail.
type ArchiveError struct {
	Code      string            `json:"code"`
	Retryable bool              `json:"retryable"`
	Message   string            `json:"message"`
	Details   map[string]string `json:"details"`
}

func (e *ArchiveError) String() string {
	if e == nil {
		return ""
	}
	if e.Message == "" {
		return e.Code
	}
	return e.Message + " (" + e.Code + ")"
}

// Daemon is an archive daemon as control knows it.
type Daemon struct {
	ID           string   `json:"id"`
	Name         string   `json:"name"`
	State        string   `json:"state" doc:"online, offline or paused"`
	Attached     bool     `json:"attached" doc:"A connection is open"`
	Role         string   `json:"role"`
	Software     string   `json:"software"`
	Version      string   `json:"version"`
	Capabilities []string `json:"capabilities"`
	Generation   int64    `json:"generation"`
	StateEpoch   string   `json:"state_epoch"`
	Remote       string   `json:"remote"`
	ClockSkewMS  int64    `json:"clock_skew_ms"`
	RegisteredAt Time     `json:"registered_at"`
	LastSeenAt   Time     `json:"last_seen_at"`
	OfflineAt    *Time    `json:"offline_at"`
	FirstSeenAt  Time     `json:"first_seen_at"`
	Mismatch     string   `json:"mismatch,omitempty" doc:"Which side must be upgraded, if it last registered with another version of the protocol; it is offline until then"`
	CutOff       string   `json:"cut_off,omitempty" doc:"Why it cannot connect, if it came from another machine and the server listens only on loopback"`
}

// DaemonToken is what every daemon shows to control.
type DaemonToken struct {
	Token string `json:"token"`
}

// DaemonRefusals says why daemons were turned away.
type DaemonRefusals struct {
	Notes []string `json:"notes"`
}

// Alert is something about a daemon or a job that wants a person.
type Alert struct {
	ID        int64   `json:"id"`
	Kind      string  `json:"kind"`
	Detail    string  `json:"detail"`
	DaemonID  *string `json:"daemon_id"`
	JobID     *string `json:"job_id"`
	Times     int64   `json:"times"`
	RaisedAt  Time    `json:"raised_at"`
	LastAt    Time    `json:"last_at"`
	ClearedAt *Time   `json:"cleared_at"`
}

// InventoryView is the last complete answer of a daemon for one scope.
type InventoryView struct {
	Scope       string `json:"scope"`
	Revision    uint64 `json:"revision"`
	Entries     int64  `json:"entries"`
	CommittedAt Time   `json:"committed_at"`
	Unhashed    int    `json:"unhashed" doc:"Resources that are omitted until they are hashed"`
}

// ContentIdentity tells whether two resources are the same content.
type ContentIdentity struct {
	InfohashV1      *string `json:"infohash_v1"`
	InfohashV2      *string `json:"infohash_v2"`
	TreeFingerprint *string `json:"tree_fingerprint"`
}

// Resource is a torrent or a directory that a daemon holds.
type Resource struct {
	ResourceID             string          `json:"resource_id"`
	Name                   string          `json:"name"`
	Identity               ContentIdentity `json:"identity"`
	ContentRevision        string          `json:"content_revision"`
	LogicalBytes           uint64          `json:"logical_bytes"`
	SelectedBytes          uint64          `json:"selected_bytes"`
	CompletedSelectedBytes uint64          `json:"completed_selected_bytes"`
	FileCount              uint32          `json:"file_count"`
	UncarriedCount         uint32          `json:"uncarried_count" doc:"Entries that cannot be transferred"`
	NotedCount             uint32          `json:"noted_count" doc:"Those, and others with a note"`
	Problem                *string         `json:"problem" doc:"Why its state is error, or that all of its files are busy"`
	BackendState           string          `json:"backend_state"`
	Root                   string          `json:"root"`
	RelativeDir            string          `json:"relative_dir"`
	Category               string          `json:"category"`
	Labels                 []string        `json:"labels"`
	Trackers               []string        `json:"trackers" doc:"Their hosts"`
	Unfinished             bool            `json:"unfinished" doc:"Its torrent client has yet to download some of it"`
	PartialSelection       bool            `json:"partial_selection"`
	ShareLimits            *ShareLimits    `json:"share_limits" doc:"An absent limit is the client's global one; -1 is none"`
	Stopped                bool            `json:"stopped"`
	Seeding                *Seeding        `json:"seeding"`
	Absent                 bool            `json:"absent"`
	SeenAt                 Time            `json:"seen_at"`
}

// ShareLimits are a torrent's own. An absent one is its client's global limit; -1 is none.
type ShareLimits struct {
	Ratio          *float64 `json:"ratio,omitempty"`
	SeedingMinutes *float64 `json:"seeding_minutes,omitempty"`
	IdleMinutes    *float64 `json:"idle_minutes,omitempty"`
	Action         string   `json:"action,omitempty" doc:"stop, remove, remove_with_files or super_seed"`
	Mode           string   `json:"mode,omitempty" doc:"Whether any or all limits must be reached"`
}

// Seeding is what a torrent client has counted of a torrent.
type Seeding struct {
	Ratio         float64 `json:"ratio"`
	Seconds       uint64  `json:"seconds"`
	UploadedBytes uint64  `json:"uploaded_bytes"`
}

// Placeless reports a torrent file whose content is in no root.
func (r *Resource) Placeless() bool { return r.BackendState == "stopped_incomplete" && r.Root == "" }

// Unread reports a torrent that counts as incomplete only because its daemon has not hashed it.
func (r *Resource) Unread() bool {
	return r.Seeding == nil && r.BackendState == "stopped_incomplete" && r.ContentRevision == ""
}

// File is an entry of a resource's tree.
type File struct {
	Index          uint32     `json:"index"`
	Path           string     `json:"path" doc:"Unusual bytes are escaped; see docs/reference/archive-content.md"`
	Kind           string     `json:"kind" doc:"regular, padding, symlink, directory or uncarried"`
	LogicalBytes   uint64     `json:"logical_bytes"`
	AllocatedBytes uint64     `json:"allocated_bytes"`
	CompletedBytes uint64     `json:"completed_bytes"`
	Selected       bool       `json:"selected"`
	Sparse         bool       `json:"sparse"`
	Executable     bool       `json:"executable"`
	LinkCount      uint32     `json:"link_count"`
	Present        string     `json:"present"`
	ModifiedAt     *Time      `json:"modified_at"`
	Ownership      *Ownership `json:"ownership"`
	SHA256         *string    `json:"sha256"`
	LinkText       *string    `json:"link_text"`
	LinkGroup      uint32     `json:"link_group" doc:"Equal for hard links to one file; 0 if none"`
	Note           *string    `json:"note"`
}

// Ownership is the mode and the owner of a file.
type Ownership struct {
	Mode string `json:"mode" doc:"Octal"`
	UID  uint32 `json:"uid"`
	GID  uint32 `json:"gid"`
}

// StorageProfile is what the file system of a root can do.
type StorageProfile struct {
	CaseSensitive           bool   `json:"case_sensitive"`
	NormalizationPreserving bool   `json:"normalization_preserving"`
	WindowsNames            bool   `json:"windows_names"`
	MaxFileBytes            uint64 `json:"max_file_bytes"`
	MaxNameBytes            uint32 `json:"max_name_bytes"`
	Sparse                  bool   `json:"sparse"`
	Hardlink                bool   `json:"hardlink"`
	Reflink                 bool   `json:"reflink"`
	NoReplaceRename         bool   `json:"no_replace_rename"`
}

// Storage is a root of a daemon.
type Storage struct {
	RootID           string          `json:"root_id"`
	Kind             string          `json:"kind" doc:"content, receive or outbox"`
	TotalBytes       uint64          `json:"total_bytes"`
	FreeBytes        uint64          `json:"free_bytes"`
	Writable         bool            `json:"writable"`
	SameFilesystemAs []string        `json:"same_filesystem_as"`
	Profile          *StorageProfile `json:"profile"`
	Error            *ArchiveError   `json:"error"`
	SeenAt           Time            `json:"seen_at"`
	History          []StorageDay    `json:"history,omitempty"` // when asked for
}

// StorageDay is what a root reported last on a day.
type StorageDay struct {
	Day        Time   `json:"day"`
	TotalBytes uint64 `json:"total_bytes"`
	FreeBytes  uint64 `json:"free_bytes"`
}

// RouteSide is one end of a route.
type RouteSide struct {
	DaemonID    string        `json:"daemon_id"`
	Daemon      string        `json:"daemon"`
	Online      bool          `json:"online"`
	RootID      string        `json:"root_id"`
	State       string        `json:"state" doc:"Empty until its daemon was asked"`
	Sequence    uint64        `json:"sequence"`
	Quarantined bool          `json:"quarantined"`
	Error       *ArchiveError `json:"error"`
	UpdatedAt   *Time         `json:"updated_at"`
	PublicKey   *string       `json:"public_key"` // of its streams
	Addresses   []string      `json:"addresses" doc:"Where the other side connects to it"`
}

// Route is a way for files from one daemon to another.
type Route struct {
	ID              string        `json:"id"`
	Name            string        `json:"name"`
	Kind            string        `json:"kind"`
	State           string        `json:"state" doc:"provisioning, probing, ready, degraded, failed, removing or removed"`
	Ready           bool          `json:"ready"`
	NotReadyBecause []string      `json:"not_ready_because"`
	SharedMarker    *string       `json:"shared_marker"`
	SSH             *SSHLogin     `json:"ssh"`
	Way             *string       `json:"way" doc:"The transport in use; null unless the route is ready"`
	Ways            []RouteWay    `json:"ways" doc:"Results of the latest probe, best first"`
	FallenBack      *string       `json:"fallen_back" doc:"Which better transport failed, and why"`
	Bandwidth       *uint64       `json:"bandwidth" doc:"Bytes per second"`
	Hours           *string       `json:"hours"`
	OpensAt         *Time         `json:"opens_at" doc:"Null during its hours"`
	Source          RouteSide     `json:"source"`
	Target          RouteSide     `json:"target"`
	Error           *ArchiveError `json:"error"`
	CreatedAt       Time          `json:"created_at"`
	RemovedAt       *Time         `json:"removed_at"`
}

// SSHLogin is where the target of a route pulls from its source by rsync.
type SSHLogin struct {
	Host    string `json:"host"`
	Port    int    `json:"port"`
	User    string `json:"user"`
	HostKey string `json:"host_key"`
	Key     string `json:"key"` // the name of an [[ssh_key]] of the target; empty: its only one
}

// RouteWay is what a probe found of one way of a route.
type RouteWay struct {
	Way    string  `json:"way" doc:"shared_directory, target_dials, source_dials, rsync_ssh or relayed"`
	Name   string  `json:"name"` // for people
	Works  bool    `json:"works"`
	Reason *string `json:"reason" doc:"Why it does not work"`
}

// RouteUpdate is one report of a side about its route.
type RouteUpdate struct {
	Side     string        `json:"side"`
	Sequence uint64        `json:"sequence"`
	State    string        `json:"state"`
	Error    *ArchiveError `json:"error"`
	At       Time          `json:"at"`
}

// DaemonDetail is a daemon with its alerts, views and roots.
type DaemonDetail struct {
	Daemon
	Alerts  []Alert         `json:"alerts"`
	Views   []InventoryView `json:"views"`
	Storage []Storage       `json:"storage"`
	Notes   []string        `json:"notes,omitempty" doc:"Why it was recently refused, or else how to start it"`
}

// InventoryQuery is how far a question to a daemon has come.
type InventoryQuery struct {
	QueryID  string        `json:"query_id"`
	State    string        `json:"state" doc:"open, complete or failed"`
	Revision uint64        `json:"revision"`
	Entries  int64         `json:"entries"`
	Error    *ArchiveError `json:"error"`
}

// ResourcePage is a page of resources, and the view that they are of.
type ResourcePage struct {
	Page[Resource]
	View *InventoryView `json:"view"`
}

// ResourceTree is a resource with a page of its files.
type ResourceTree struct {
	ResourceID        string          `json:"resource_id"`
	Name              string          `json:"name"`
	Identity          ContentIdentity `json:"identity"`
	ContentRevision   string          `json:"content_revision"`
	BackendState      string          `json:"backend_state"`
	LogicalBytes      uint64          `json:"logical_bytes"`
	AllocatedBytes    uint64          `json:"allocated_bytes"`
	FileCount         uint64          `json:"file_count"`
	MetaVersion       *uint32         `json:"meta_version" doc:"Null without a torrent"`
	PieceBytes        *uint64         `json:"piece_bytes"`
	MetainfoAvailable bool            `json:"metainfo_available"`
	SharedWith        []string        `json:"shared_with"`
	FetchedAt         Time            `json:"fetched_at"`
	Files             []File          `json:"files"`
	NextCursor        *string         `json:"next_cursor"`
}

// RouteDetail is a route with what its sides reported.
type RouteDetail struct {
	Route
	Updates  []RouteUpdate `json:"updates" doc:"The source's, then the target's; newest first"`
	Warnings []string      `json:"warnings,omitempty" doc:"About the hours in this request"`
}
