package shape

import (
	"reflect"

	"signalbox/transport/api/bind"
)

// NoFields is the body of an action without options. Unknown fields are still refused.
type NoFields struct{}

// ArchivePageQuery selects a page of a list that has no filters.
type ArchivePageQuery struct {
	Cursor string `json:"cursor"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// ArchiveResolveQuery looks up a name or an id prefix.
type ArchiveResolveQuery struct {
	Kind   string `json:"kind" check:"required,enum=daemon|route|job|command|resource"`
	Text   string `json:"text" check:"required,min=1,max=512" doc:"A name, an id, or at least its first 4 hex digits"`
	Daemon UUID   `json:"daemon" doc:"Required for a resource, and refused otherwise"`
}

// AlertsQuery filters the list of alerts.
type AlertsQuery struct {
	Cleared bool  `json:"cleared" doc:"Include closed alerts"`
	Before  int64 `json:"before" check:"min=1" doc:"The id of the last alert of the previous page"`
	Limit   int64 `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// InventoryRequest asks a daemon for a new report.
type InventoryRequest struct {
	Scope    string `json:"scope" check:"required" limit:"enum=resources|content_tree|active_jobs|routes|storage"`
	Resource string `json:"resource,omitzero" limit:"bytes=160" doc:"Its id; required for content_tree, and refused otherwise"`
	Text     string `json:"text,omitzero" doc:"Only resources with this in their name"`
	Name     string `json:"name,omitzero" doc:"Like text, but fails as busy while content with exactly this name is being hashed"`
	Wait     *int   `json:"wait,omitzero" limit:"min=0,max=120" doc:"Seconds to wait; default 30"`
}

// ResourcesQuery filters the resources of a daemon.
type ResourcesQuery struct {
	Text   string `json:"text" check:"min=1,max=200" doc:"Part of the name"`
	Absent bool   `json:"absent" doc:"Include resources that no longer exist"`
	Cursor string `json:"cursor"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// TreeQuery selects a page of a resource's files.
type TreeQuery struct {
	Resource string `json:"resource" check:"required,min=1,max=160" doc:"Its id"`
	Cursor   string `json:"cursor"`
	Limit    int64  `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
	Entries  string `json:"entries" check:"min=1,max=64" limit:"enum=files|noted|all"`
}

// StorageQuery asks for the history of a daemon's roots.
type StorageQuery struct {
	Days HistoryDays `json:"days" check:"min=1" limit:"max=400" doc:"Days of history; default none"`
}

// ContentQuery says how long a verification counts.
type ContentQuery struct {
	MaxAgeSeconds VerificationAge `json:"max_age_seconds" check:"min=1" limit:"max=3153600000" doc:"Default: archive.scrub_days"`
}

// CopiesQuery filters the list of content.
type CopiesQuery struct {
	Text    string      `json:"text" check:"min=1,max=512" doc:"Part of the name, a path, or a prefix of the key"`
	Daemon  UUID        `json:"daemon"`
	Verdict VerdictList `json:"verdict" check:"min=1,max=256" doc:"Verdicts of Content, separated by commas"`
	Missing bool        `json:"missing" doc:"Only content with a copy that is gone, lacks files or is unlisted"`
	ContentQuery
	Cursor string `json:"cursor"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// ScrubRequest starts a scrub of one piece of content.
type ScrubRequest struct {
	Daemon UUID `json:"daemon,omitzero" doc:"Default: all that are online and can scrub"`
}

// ScrubAllRequest starts a scrub of all content.
type ScrubAllRequest struct {
	Daemon  UUID `json:"daemon,omitzero" doc:"Default: all that are online and can scrub"`
	InHours bool `json:"in_hours,omitzero" doc:"Read only during archive.scrub_hours"`
}

// RepairRequest previews the repair of a corrupt copy.
type RepairRequest struct {
	Daemon UUID `json:"daemon,omitzero" doc:"The daemon with the corrupt copy"`
	From   UUID `json:"from,omitzero" doc:"The daemon to repair from"`
}

// AcceptRequest accepts corrupt files as edits.
type AcceptRequest struct {
	Daemon UUID `json:"daemon,omitzero" doc:"The daemon with the corrupt copy"`
	Files  int  `json:"files,omitzero" doc:"The rotten_files that you have reviewed; 409 if the number has changed"`
}

// RoutesQuery filters the list of routes.
type RoutesQuery struct {
	IncludeRemoved bool `json:"include_removed"`
}

// NewRoute creates a route.
type NewRoute struct {
	Name         string       `json:"name" check:"required" limit:"min=1,bytes=128"`
	SSH          *NewSSHLogin `json:"ssh,omitzero" doc:"Where the target pulls from with rsync"`
	SourceRoot   string       `json:"source_root,omitzero" limit:"bytes=160" doc:"An outbox root; default: the only one"`
	TargetRoot   string       `json:"target_root,omitzero" limit:"bytes=160" doc:"A receive root; default: the only one"`
	SharedMarker string       `json:"shared_marker,omitzero" limit:"bytes=160"`
	Kind         RouteKind    `json:"kind,omitzero" msg:"must be automatic, shared_directory, direct, relayed or rsync_ssh"`
	RouteLimits
	Source UUID `json:"source,omitzero" limit:"required"`
	Target UUID `json:"target,omitzero" limit:"required"`
}

// NewSSHLogin is the ssh login of a new route.
type NewSSHLogin struct {
	Host    string `json:"host" check:"required" limit:"min=1,max=253"`
	User    string `json:"user" check:"required" limit:"min=1,max=64"`
	HostKey string `json:"host_key" check:"required" limit:"bytes=4096" doc:"Type and base64"`
	Key     string `json:"key,omitzero" limit:"bytes=63" doc:"Name of an [[ssh_key]] of the target; default: its only one"`
	Port    int    `json:"port,omitzero" check:"min=1,max=65535" msg:"must be 1 to 65535" typemsg:"must be an integer" doc:"Default 22"`
}

// RouteLimits sets the limits of a route. Null removes one, as 0 and "always" do.
type RouteLimits struct {
	Bandwidth bind.Nullable[int64]  `json:"bandwidth,omitzero" check:"min=0" doc:"Bytes per second: 16 KiB to 1 PiB, or 0 for no limit"`
	Hours     bind.Nullable[string] `json:"hours,omitzero" limit:"bytes=256" doc:"Such as 22:00-06:00"`
}

// NewPreview describes a job.
type NewPreview struct {
	Operation PreviewOperation `json:"operation" check:"required" limit:"enum=transfer|adopt|evict"`

	EvictAfter         bool `json:"evict_after,omitzero" doc:"Makes a transfer a move"`
	AllowLibraryLinks  bool `json:"allow_library_links,omitzero" doc:"Also evict files that have hard links elsewhere"`
	AllowAttributeLoss bool `json:"allow_attribute_loss,omitzero" doc:"Also evict files whose ACLs or extended attributes the copy lacks"`
	AcceptDrop         bool `json:"accept_drop,omitzero" doc:"Accept torrent pieces that cannot be verified"`
	LeaveOut           bool `json:"leave_out,omitzero" doc:"Skip files that cannot be transferred"`
	Refresh            bool `json:"refresh,omitzero" doc:"Makes a transfer update the copy at its destination"`
	AllowUnchecked     bool `json:"allow_unchecked,omitzero" doc:"No effect: every daemon checks its source"`

	Files     []string  `json:"files,omitempty" check:"max=100" limit:"eachbytes=4096" doc:"Globs over whole paths; ** matches directories"`
	Source    JobSource `json:"source" limit:"required"`
	Target    JobTarget `json:"target,omitzero" doc:"Required, except to adopt"`
	Route     UUID      `json:"route,omitzero" doc:"Required to transfer"`
	ParentJob UUID      `json:"parent_job,omitzero" doc:"Required to evict: the completed job that made the remaining copy"`
	Indices   *string   `json:"indices,omitzero" doc:"Instead of files; such as 0-3,7"`

	Destination         *JobDestination `json:"destination,omitzero" doc:"To transfer or adopt"`
	Policies            *JobPolicies    `json:"policies,omitzero"`
	MaxVerifyAgeSeconds PositiveInt     `json:"max_verify_age_seconds,omitzero" limit:"min=1,max=86400"`
}

// JobSource is the content that a job works on.
type JobSource struct {
	Daemon   UUID   `json:"daemon" limit:"required"`
	Resource string `json:"resource" check:"required" limit:"min=1,bytes=160" doc:"Its id"`
}

// JobTarget is the daemon that receives or keeps the copy.
type JobTarget struct {
	Daemon UUID `json:"daemon" limit:"required"`
}

// JobDestination is where content goes on the target.
type JobDestination struct {
	Root           string   `json:"root" check:"required"`
	Dir            string   `json:"dir,omitzero" limit:"bytes=4096"`
	Category       string   `json:"category,omitzero"`
	Labels         []string `json:"labels,omitempty" check:"max=64"`
	PreserveLayout bool     `json:"preserve_layout,omitzero"`
}

// JobPolicies overrides the defaults of a job.
type JobPolicies struct {
	VerifyLevel           VerifyLevel         `json:"verify_level,omitzero"`
	Sparse                SparsePolicy        `json:"sparse,omitzero"`
	Partfile              PartfileMode        `json:"partfile,omitzero"`
	Conflict              ConflictPolicy      `json:"conflict,omitzero"`
	Quiesce               QuiescePolicy       `json:"quiesce,omitzero"`
	Activation            ActivationPolicy    `json:"activation,omitzero"`
	Cleanup               CleanupPolicy       `json:"cleanup,omitzero"`
	StageMethods          []MaterializeMethod `json:"stage_methods,omitzero" check:"max=16" limit:"max=4,enum=hardlink|reflink|copy|copy_sparse"`
	MaterializeMethods    []MaterializeMethod `json:"materialize_methods,omitzero" check:"max=16" limit:"max=5,enum=hardlink|reflink|copy|copy_sparse|rename"`
	KeepFreeBytes         *int64              `json:"keep_free_bytes,omitzero" check:"min=1"`
	TrashRetentionSeconds *TrashRetention     `json:"trash_retention_seconds,omitzero" check:"min=0" limit:"max=7776000"`
}

// OrNil is nil if nothing is overridden.
func (p JobPolicies) OrNil() *JobPolicies {
	if reflect.ValueOf(p).IsZero() {
		return nil
	}
	return &p
}

// PreviewFilesQuery filters the files of a preview.
type PreviewFilesQuery struct {
	Change ChangeList  `json:"change" check:"min=1,max=256" doc:"Any of new, changed, gone, attributes, left_out, separated by commas"`
	Cursor IndexCursor `json:"cursor"`
	Limit  int64       `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// NewJob starts the job of a preview.
type NewJob struct {
	PreviewID  UUID `json:"preview_id" check:"required"`
	EvictAfter bool `json:"evict_after,omitzero" doc:"Makes a transfer a move: the source is evicted once the copy is verified"`
}

// JobsQuery filters the list of jobs.
type JobsQuery struct {
	Open      bool         `json:"open" doc:"Only jobs that have not ended; excludes state"`
	Daemon    UUID         `json:"daemon"`
	Operation JobOperation `json:"operation"`
	State     JobState     `json:"state"`
	Cursor    string       `json:"cursor"`
	Limit     int64        `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// JobReason says why a job is cancelled or restored.
type JobReason struct {
	Reason string `json:"reason,omitzero" limit:"bytes=512"`
}

// JobRetry allows a job more attempts.
type JobRetry struct {
	Attempts PositiveInt `json:"attempts,omitzero" limit:"min=1,max=100" doc:"Of the step, or of sending its command"`
}

// JobResolution resolves a held job.
type JobResolution struct {
	Decision Resolution `json:"decision" check:"required" limit:"enum=resume|complete|abandon"`
	Reason   string     `json:"reason" check:"required" limit:"min=1,bytes=512" doc:"Recorded in the audit log"`
}

// ResourceFilter selects the resources that match an entry of every list that is not empty.
type ResourceFilter struct {
	All        bool     `json:"all,omitempty" doc:"Excludes the other fields, but not exclude"`
	Labels     []string `json:"labels,omitempty" check:"max=32" limit:"eachbytes=4096"`
	Categories []string `json:"categories,omitempty" check:"max=32" limit:"eachbytes=4096"`
	Paths      []string `json:"paths,omitempty" check:"max=500" limit:"eachbytes=4096" doc:"ROOT/DIR; * matches any part of a name"`
	Trackers   []string `json:"trackers,omitempty" check:"max=32" limit:"eachbytes=1024" doc:"Hosts, with their subdomains; of a URL only the host is kept"`
	Exclude    []string `json:"exclude,omitempty" check:"max=100" limit:"eachbytes=4096" doc:"Resources to leave out: ROOT/DIR, or any name in their path; * as in paths"`
}

// HasTerms reports whether any list that selects has an entry.
func (f ResourceFilter) HasTerms() bool {
	return len(f.Labels)+len(f.Categories)+len(f.Paths)+len(f.Trackers) > 0
}

// BatchSelection selects the resources of a batch. Null names are refused: ignoring them would select more than was meant.
type BatchSelection struct {
	ResourceFilter
	Names bind.Nullable[[]string] `json:"names,omitzero" check:"max=10000" limit:"min=1" doc:"Names, ids, infohashes or paths; not null"`
}

// PolicySelection selects the resources of a policy.
type PolicySelection struct {
	ResourceFilter
	Names bind.Nullable[[]string] `json:"names,omitzero" check:"max=10000" limit:"max=0" doc:"Refused: only batches select by name"`
}

// NewBatch describes a batch.
type NewBatch struct {
	Operation BatchOperation `json:"operation" check:"required" limit:"enum=transfer|move|refresh|adopt|evict"`
	Select    BatchSelection `json:"select" limit:"required"`
	Hours     string         `json:"hours,omitzero" limit:"bytes=256" doc:"When jobs may start, such as 22:00-06:00"`
	Source    UUID           `json:"source,omitzero" limit:"required"`
	Target    UUID           `json:"target,omitzero" doc:"None to adopt. Optional to evict: the daemon that keeps the copies"`
	Route     UUID           `json:"route,omitzero"`

	Policies            *JobPolicies      `json:"policies,omitzero"`
	AllowLibraryLinks   bool              `json:"allow_library_links,omitzero"`
	AllowAttributeLoss  bool              `json:"allow_attribute_loss,omitzero"`
	LeaveOut            bool              `json:"leave_out,omitzero"`
	AcceptDrop          bool              `json:"accept_drop,omitzero"`
	AllowUnchecked      bool              `json:"allow_unchecked,omitzero" doc:"No effect: every daemon checks its source"`
	Destination         *BatchDestination `json:"destination,omitzero"`
	MaxVerifyAgeSeconds PositiveInt       `json:"max_verify_age_seconds,omitzero" limit:"min=1,max=86400"`
}

// BatchOptions returns a batch with the options that it shares with a single job.
func (p NewPreview) BatchOptions() NewBatch {
	return NewBatch{Policies: p.Policies, AllowLibraryLinks: p.AllowLibraryLinks, LeaveOut: p.LeaveOut, AcceptDrop: p.AcceptDrop,
		AllowAttributeLoss: p.AllowAttributeLoss, MaxVerifyAgeSeconds: p.MaxVerifyAgeSeconds}
}

// BatchDestination is where the items of a batch go on the target.
type BatchDestination struct {
	Dir      *string  `json:"dir,omitzero" limit:"bytes=4096" doc:"Default: each item's directory on the source"`
	Root     string   `json:"root,omitzero" doc:"Default: the only content root"`
	Category string   `json:"category,omitzero"`
	Labels   []string `json:"labels,omitempty" check:"max=64"`
}

// BatchItemsQuery filters the items of a batch.
type BatchItemsQuery struct {
	State  string `json:"state" check:"enum=new|queued|running|done|skipped|refused|failed|cancelled"`
	Cursor string `json:"cursor"`
	Limit  int64  `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}

// BatchItemNumbers limits an action to some items. An empty list is refused, because no list means the whole batch.
type BatchItemNumbers struct {
	Items []ItemNumber `json:"items,omitzero" check:"min=1,max=500" msg:"must be a list of 1 to 500 numbers of items" typemsg:"must be a list of 1 to 500 numbers of items"`
}

// BatchMove reorders a batch or its items.
type BatchMove struct {
	BatchItemNumbers
	Before string         `json:"before,omitzero" doc:"Another batch; excludes place and items"`
	Place  *QueuePosition `json:"place,omitzero" limit:"enum=first|last" doc:"Required without before"`
}

// ArchiveQueueChange pauses or resumes the queue.
type ArchiveQueueChange struct {
	Paused bool `json:"paused" check:"required"`
}

// DaemonLimit limits the concurrent jobs of a daemon.
type DaemonLimit struct {
	Jobs int `json:"jobs" check:"required" limit:"min=0,max=32" doc:"Initially 2"`
}

// NewArchivePolicy creates a policy.
type NewArchivePolicy struct {
	Name string     `json:"name" check:"required" limit:"min=1,max=64" doc:"Letters, digits, dots, hyphens and underscores"`
	Rule PolicyRule `json:"rule" check:"required"`
}

// ArchivePolicyChange replaces the rule of a policy.
type ArchivePolicyChange struct {
	Rule    PolicyRule `json:"rule" check:"required"`
	Confirm bool       `json:"confirm,omitzero" doc:"Save it even if the enabled policy could then evict or expire more"`
}

// PolicyRevision names the version of a policy to enable.
type PolicyRevision struct {
	Revision int64 `json:"revision" check:"min=1" limit:"required" doc:"From the plan that was reviewed"`
}

// PolicyPlanQuery filters the plan of a policy.
type PolicyPlanQuery struct {
	Verdict string      `json:"verdict" check:"enum=unmet|due|waiting|met"`
	Cursor  IndexCursor `json:"cursor"`
	Limit   int64       `json:"limit" check:"min=1" doc:"Clamped to the largest page"`
}
