package shape

import "signalbox/appliance/term"

// PolicyPlace is a daemon that gets copies.
type PolicyPlace struct {
	Daemon UUID   `json:"daemon" check:"required"`
	Root   string `json:"root,omitempty" limit:"bytes=128"`
}

// PolicyGiveUp says when the source is evicted.
type PolicyGiveUp struct {
	SeededSeconds      int64   `json:"seeded_seconds,omitempty" check:"min=0" limit:"max=315360000"`
	Ratio              float64 `json:"ratio,omitempty" limit:"min=0,max=10000"`
	RetentionSeconds   *int64  `json:"retention_seconds,omitempty" check:"min=0" limit:"max=7776000"`
	AllowLibraryLinks  bool    `json:"allow_library_links,omitempty"`
	AllowAttributeLoss bool    `json:"allow_attribute_loss,omitempty"`
}

// PolicyRule is the definition of a policy, in requests and responses.
type PolicyRule struct {
	Source        UUID            `json:"source" check:"required" doc:"A daemon"`
	Select        PolicySelection `json:"select" limit:"required"`
	Copies        int             `json:"copies" limit:"required,min=1,max=8"`
	On            []PolicyPlace   `json:"on,omitempty" check:"max=32" typemsg:"must be a list of at most 32 places" doc:"Required copies"`
	To            []PolicyPlace   `json:"to,omitempty" check:"max=32" typemsg:"must be a list of at most 32 places" doc:"Other targets"`
	GiveUp        *PolicyGiveUp   `json:"give_up,omitempty" doc:"When to evict the source; absent: never"`
	Refresh       bool            `json:"refresh,omitempty"`
	LeaveStopped  bool            `json:"leave_stopped,omitempty" doc:"Do not start torrents at their copies"`
	KeepFreeBytes int64           `json:"keep_free_bytes,omitempty" check:"min=1"`
	Hours         string          `json:"hours,omitempty" limit:"bytes=256"`
	EverySeconds  int64           `json:"every_seconds,omitempty" check:"min=1" limit:"min=60,max=604800" doc:"Default 3600"`

	RefreshLimitPercent int `json:"refresh_limit_percent,omitempty" check:"min=1,max=100" doc:"Share of a backup's files that may lose their content without approval; default 30"`

	Ignore              *[]string `json:"ignore,omitempty" check:"max=10000" limit:"eachbytes=4096,reserve=12582912" doc:"Patterns for files inside folders, in gitignore's syntax; absent: system litter in a new policy, otherwise unchanged"`
	MaxAwaySeconds      int64     `json:"max_away_seconds,omitempty" check:"min=1" limit:"min=60" doc:"How long the daemons of on and to may be offline or without their disks before an alert"`
	KeepVersionsSeconds int64     `json:"keep_versions_seconds,omitempty" check:"min=1" limit:"min=86400" doc:"How long replaced files are kept; absent: see thinning"`
	Thinning            string    `json:"thinning,omitempty" check:"enum=on|new|off" doc:"Without keep_versions_seconds: thin out old versions, only those of backups that a destination does not have yet, or keep them for ever; absent: new in a policy that begins to refresh, otherwise unchanged"`
	KeepDeletedSeconds  int64     `json:"keep_deleted_seconds,omitempty" check:"min=1" limit:"min=86400" doc:"How long the last version of a deleted file is kept; absent: for ever"`
}

// ArchivePolicy keeps copies by itself.
type ArchivePolicy struct {
	ID         string            `json:"id" doc:"Also the id of its batch"`
	Name       string            `json:"name"`
	Enabled    bool              `json:"enabled"`
	Paused     bool              `json:"paused" doc:"Its batch is paused"`
	Revision   int64             `json:"revision"`
	Text       string            `json:"text"`
	Rule       PolicyRule        `json:"rule"`
	Daemons    map[string]string `json:"daemons" doc:"Names by id"`
	Unmet      int               `json:"unmet" doc:"Pieces of content; 0 while disabled"`
	UnmetWhy   *string           `json:"unmet_why"`
	UnmetSince *Time             `json:"unmet_since"`
	CreatedBy  string            `json:"created_by"`
	CreatedAt  Time              `json:"created_at"`
	UpdatedAt  Time              `json:"updated_at"`

	InterruptedAt *Time `json:"interrupted_at,omitempty" doc:"When a recovery, or an update under 0.5.0, disabled it; absent once it is enabled or disabled"`
}

// JobPolicy is the policy that made a job. The job's own created_by is whoever had enabled the policy.
type JobPolicy struct {
	ID            string  `json:"id"`
	Name          string  `json:"name"`
	CreatedBy     string  `json:"created_by"`
	CreatedByName *string `json:"created_by_name"`
	CreatedByKind string  `json:"created_by_kind"` // as of a SetupAct
}

// Creator is the kind and name of whoever created the policy.
func (p JobPolicy) Creator() string {
	if p.CreatedByName == nil {
		return p.CreatedBy
	}
	return SetupAct{Kind: p.CreatedByKind, Name: *p.CreatedByName}.Who()
}

// PolicyStep is a job that a policy wants.
type PolicyStep struct {
	Operation string  `json:"operation" doc:"transfer, adopt or evict"`
	Source    JobPeer `json:"source"`
	Target    JobPeer `json:"target"`
	Root      *string `json:"root"`
	Reason    string  `json:"reason"`
}

// PolicyDecision is what a policy makes of one piece of content.
type PolicyDecision struct {
	Content   string      `json:"content" doc:"Empty in the row of a backup"`
	Name      string      `json:"name"`
	Qualifier string      `json:"qualifier,omitempty" doc:"Tells it apart from content of the same name"`
	Bytes     uint64      `json:"bytes"`
	Copies    int         `json:"copies"` // that count
	At        []string    `json:"at"`
	Verdict   string      `json:"verdict" doc:"unmet (shown as blocked), due, waiting or met (shown as done)"`
	Why       string      `json:"why"`
	Step      *PolicyStep `json:"step"`
	RetryAt   *Time       `json:"retry_at"`
	CalledOff bool        `json:"called_off" doc:"A user cancelled its step; retrying the policy allows it again"`
	Dropped   bool        `json:"dropped" doc:"The source no longer has it, and no policy evicted it"`
	Lost      bool        `json:"lost,omitempty" doc:"The policy stops tracking it if its lost content is forgotten"`

	Held []HeldRefresh `json:"held,omitempty" doc:"Of a backup: the large change that waits for approval"`
}

// HeldRefresh is a large change that waits for approval.
type HeldRefresh struct {
	PreviewID string       `json:"preview_id" doc:"What an approval names; it is no job preview"`
	Target    string       `json:"target" doc:"The daemon or directory with the backup"`
	Why       string       `json:"why"`
	Since     Time         `json:"since"`
	Root      string       `json:"root,omitempty" doc:"The content root at the source"`
	Path      string       `json:"path" doc:"The directory, as a restore takes it"`
	DaemonID  string       `json:"daemon_id" doc:"The daemon whose snapshots the steps name"`
	Steps     []ChangeStep `json:"steps" doc:"The oldest first; at least one"`
}

// ChangeStep is a snapshot that has replaced or removed many files.
type ChangeStep struct {
	Before Time  `json:"before" doc:"The snapshot before it; a restore as of this time undoes the step"`
	After  Time  `json:"after" doc:"That snapshot"`
	Lost   int64 `json:"lost" doc:"Files that it has replaced or removed"`
	Of     int64 `json:"of" doc:"Files before it"`
}

// RefreshApproval approves held refreshes.
type RefreshApproval struct {
	Previews []UUID `json:"previews" check:"max=10000" limit:"required,min=1" doc:"The preview_id of each, from the plan"`
}

// PolicyWork sums up the steps of one kind at one daemon: where copies are made or verified, or given up.
type PolicyWork struct {
	Operation string  `json:"operation"`
	Daemon    string  `json:"daemon"`
	Root      *string `json:"root"`
	Items     int     `json:"items"`
	Bytes     uint64  `json:"bytes"`
}

// PolicyPlan is what a policy would do now, with a page of its decisions.
type PolicyPlan struct {
	Policy      ArchivePolicy    `json:"policy"`
	Counts      map[string]int   `json:"counts" doc:"By verdict"`
	Work        []PolicyWork     `json:"work"`
	Notes       []string         `json:"notes"`
	MarkedNotes []term.Sentence  `json:"marked_notes,omitempty" doc:"The notes in parts"`
	Problems    []string         `json:"problems,omitempty" doc:"The notes about paths and roots that cannot work"`
	Items       []PolicyDecision `json:"items"`
	NextCursor  *string          `json:"next_cursor"`
}

// PolicyDisabling says why a policy is disabled.
type PolicyDisabling struct {
	Recovering bool `json:"recovering,omitempty" doc:"Only until its source is restored, so it needs attention until it is enabled"`
}
