package shape

import (
	"slices"
	"strings"

	"encoding/json"

	"github.com/google/uuid"
)

// AuditEntry is one row of the audit log (agents H.7).
type AuditEntry struct {
	ID         string          `json:"id"`
	ProjectID  *string         `json:"project_id"`
	UserID     *string         `json:"user_id"`
	UserName   *string         `json:"user_name,omitempty"`
	Action     string          `json:"action"`
	TargetType string          `json:"target_type"`
	TargetID   *string         `json:"target_id"`
	Result     string          `json:"result"`
	Outcome    string          `json:"outcome"`
	EventID    string          `json:"event_id"`
	Metadata   json.RawMessage `json:"metadata"`
	SourceIP   *string         `json:"source_ip"`
	UserAgent  *string         `json:"user_agent"`
	OccurredAt Time            `json:"occurred_at"`
}

// AuditVerdict is the result of verifying the audit log.
type AuditVerdict struct {
	OK       bool        `json:"ok"`
	Checked  int64       `json:"checked"`
	FirstSeq *int64      `json:"first_seq"`
	LastSeq  *int64      `json:"last_seq"`
	Broken   *AuditBreak `json:"broken"`
}

// AuditBreak is the row at which the chain of the audit log breaks.
type AuditBreak struct {
	Seq    int64  `json:"seq"`
	Reason string `json:"reason"`
}

// Who is the principal that a request proves.
type Who struct {
	Principal string     `json:"principal"`
	Kind      string     `json:"kind" doc:"local or api_key"`
	Name      string     `json:"name"`
	Role      string     `json:"role"`
	Scopes    []string   `json:"scopes"`
	ProjectID *uuid.UUID `json:"project_id"`
}

// Status is the appliance at a glance. Rooms is nil from a server without that plane.
type Status struct {
	Version   string        `json:"version"`
	StartedAt Time          `json:"started_at"`
	Epoch     string        `json:"epoch"`
	Store     StoreStatus   `json:"store"`
	Disk      *Disk         `json:"disk,omitempty"`
	Sessions  SessionCounts `json:"sessions"`
	Agents    AgentCounts   `json:"agents"`
	Commands  CommandCounts `json:"commands"`
	Rooms     *RoomCounts   `json:"rooms"`
	Degraded  []string      `json:"degraded"`
	Backup    *BackupStatus `json:"backup" doc:"null without a schedule"`

	Rehearsal    bool           `json:"rehearsal,omitempty" doc:"The server is a read-only copy, which refuses changes with 409"`
	Certificates []Certificate  `json:"certificates,omitempty"`
	Offsite      *OffsiteStatus `json:"offsite,omitempty" doc:"Absent without off-site backups"`

	Recovery RecoveryStatus `json:"recovery"`

	Attention     []Concern    `json:"attention"`
	MoreAttention bool         `json:"attention_truncated"`
	MoreOutages   bool         `json:"outages_truncated"`
	Failures      OpenFailures `json:"failure_groups"`
	Watched       []Watched    `json:"watched" doc:"What the list rests on"`
	NotWatched    []Gap        `json:"not_watched" doc:"Trouble that would go unnoticed"`

	Projects []ProjectSummary `json:"projects"`
}

// Concern is something that wants an operator, with the next step.
type Concern struct {
	Trigger string     `json:"trigger"`
	ID      *uuid.UUID `json:"id"`
	Name    *string    `json:"name"`
	Title   string     `json:"title"`
	Next    string     `json:"next"`

	Condition string     `json:"condition" doc:"Its name in the reference of conditions"`
	Reason    string     `json:"reason,omitempty" doc:"falling_behind for a queue_stalled whose tasks still finish; old_versions for a copy_corrupt that is only about those"`
	Position  int64      `json:"position,omitempty" doc:"Of a proposal's card in its room"`
	Key       string     `json:"key" doc:"The same for as long as the cause lasts"`
	Level     string     `json:"level"`
	Project   *string    `json:"project" doc:"Slug"`
	Of        *string    `json:"of" doc:"The kind of thing that id names"`
	RoomID    *uuid.UUID `json:"room_id"`
	Detail    *string    `json:"detail"`
	Count     int64      `json:"count"`
	Weight    int64      `json:"weight" doc:"Of a failure group: its failures in the last 24 hours"`
	Undone    string     `json:"undone,omitempty" doc:"Of a failure group that has stopped failing: the work that it has left undone, in words"`
	Since     *Time      `json:"since"`
	LastAt    *Time      `json:"last_at"`
	Until     *Time      `json:"until"`
}

// Attention is what needs a person: outages, the gravest first, then failure groups by weight.
type Attention struct {
	Items       []Concern    `json:"items"`
	Truncated   bool         `json:"truncated"`
	MoreOutages bool         `json:"outages_truncated" doc:"More than failure groups was left out"`
	Failures    OpenFailures `json:"failure_groups"`
	Advice      []Concern    `json:"advice" doc:"Precautions that have not been taken"`
	Watched     []Watched    `json:"watched" doc:"What the list rests on"`
	NotWatched  []Gap        `json:"not_watched" doc:"Trouble that would go unnoticed"`
}

// Watched is a kind of thing whose trouble would be listed.
type Watched struct {
	Kind  string `json:"kind" doc:"Such as workers or queues; more may be added"`
	Count int64  `json:"count"`
	Text  string `json:"text"`
}

// WatchedText lists the things in one line.
func WatchedText(all []Watched) string {
	texts := make([]string, len(all))
	for i, w := range all {
		texts[i] = w.Text
	}
	return strings.Join(texts, ", ")
}

// Gap is something that is in use and not watched.
type Gap struct {
	Kind     string   `json:"kind" doc:"Such as alerts or heartbeat; more may be added"`
	Projects []string `json:"projects" doc:"Slugs; empty if it concerns the whole server"`
	Text     string   `json:"text"`
	Next     string   `json:"next" doc:"A command, or a sentence"`
}

// HasUnreachableBroker reports whether the last read of a broker failed. During the grace period that is no concern yet, but
// neither is all clear.
func HasUnreachableBroker(gaps []Gap) bool {
	return slices.ContainsFunc(gaps, func(g Gap) bool { return g.Kind == "broker_unreachable" })
}

// HasUnheardWorkers reports whether it is too soon after a restart or a gap to know that all workers are still there.
func HasUnheardWorkers(gaps []Gap) bool {
	return slices.ContainsFunc(gaps, func(g Gap) bool { return g.Kind == "unheard" })
}

// HasUnheardDaemons reports whether it is too soon to know that all archive daemons will connect again.
func HasUnheardDaemons(gaps []Gap) bool {
	return slices.ContainsFunc(gaps, func(g Gap) bool { return g.Kind == "daemons_unheard" })
}

// OpenFailures counts all open failure groups, listed or not.
type OpenFailures struct {
	Failing       int       `json:"failing"`
	Recovered     int       `json:"recovered" doc:"Still open, but their task succeeds again"`
	JustRecovered []Concern `json:"just_recovered" doc:"Up to 20 that recovered in the last hour"`
}

// SplitConcerns returns the outages and the failure groups, each in their order.
func SplitConcerns(all []Concern) (outages, failures []Concern) {
	for _, c := range all {
		if c.Trigger == "task_failed" {
			failures = append(failures, c)
		} else {
			outages = append(outages, c)
		}
	}
	return outages, failures
}

// StoreStatus is the database's part of Status.
type StoreStatus struct {
	Path          string `json:"path"`
	SizeBytes     int64  `json:"size_bytes"`
	WALBytes      int64  `json:"wal_bytes"`
	DiskBytes     int64  `json:"disk_bytes,omitempty" doc:"Of its file system; 0: unknown"`
	DiskFreeBytes int64  `json:"disk_free_bytes,omitempty"`
	SchemaVersion int    `json:"schema_version"`
}

// SessionCounts counts agents' sessions by transport.
type SessionCounts struct {
	WS       int `json:"ws"`
	LongPoll int `json:"longpoll"`
}

// RoomCounts is the rooms plane: attached and detached are the live connections of room agents.
type RoomCounts struct {
	Agents     RoomAgentCounts `json:"agents"`
	Rooms      int64           `json:"rooms"`
	Attached   map[string]int  `json:"attached" doc:"By transport"`
	Detached   int             `json:"detached"`
	MediaBytes int64           `json:"media_bytes"`
}

// RoomAgentCounts counts the agents of rooms.
type RoomAgentCounts struct {
	Connected int   `json:"connected"`
	Total     int64 `json:"total"`
}

// AgentCounts counts the agents of task queues.
type AgentCounts struct {
	Online int `json:"online"`
	Total  int `json:"total"`
}

// CommandCounts counts the commands that are not over.
type CommandCounts struct {
	Pending    int64 `json:"pending"`
	Dispatched int64 `json:"dispatched"`
}

// Resolved is every id of a project that a prefix or a name may mean.
type Resolved struct {
	IDs []string `json:"ids"`
}

// Backup is a finished copy of the database.
type Backup struct {
	Path      string  `json:"path"`
	SizeBytes int64   `json:"size_bytes"`
	Seconds   float64 `json:"seconds"`
	Offsite   bool    `json:"offsite,omitempty" doc:"It is being sent off-site"`
}

// Backups are the copies in the server's own backup directory, newest first.
type Backups struct {
	Directory string          `json:"directory"`
	Items     []StoredBackup  `json:"items"`
	Offsite   *OffsiteBackups `json:"offsite,omitempty" doc:"Absent without off-site backups"`
}

// StoredBackup is a copy in that directory.
type StoredBackup struct {
	Name      string `json:"name"`
	Path      string `json:"path"`
	SizeBytes int64  `json:"size_bytes"`
	CreatedAt Time   `json:"created_at"`
	Scheduled bool   `json:"scheduled" doc:"Subject to retention"`
	Abandoned bool   `json:"abandoned" doc:"A restore went back to before it, so a recovery skips it"`
}

// BackupStatus is how the schedule of backups stands.
type BackupStatus struct {
	EverySeconds float64 `json:"every_seconds"`
	LastAt       *Time   `json:"last_at" doc:"Of the last good one"`
	NextAt       *Time   `json:"next_at"`
	DrilledAt    *Time   `json:"drilled_at" doc:"Of the last restore test that passed"`
}

// Drill is the result of restoring and starting a backup.
type Drill struct {
	OK                 bool    `json:"ok"`
	Problem            *string `json:"problem"`
	Path               string  `json:"path"`
	SizeBytes          int64   `json:"size_bytes"`
	SchemaVersion      int     `json:"schema_version"`
	Agents             int     `json:"agents"`
	RoomAgents         int64   `json:"room_agents"`
	Rooms              int64   `json:"rooms"`
	AuditRows          int64   `json:"audit_rows"`
	Attachments        int     `json:"attachments"`
	MissingAttachments int     `json:"missing_attachments"`
	Seconds            float64 `json:"seconds"`
}

// Check is the result of checking the database.
type Check struct {
	OK            bool     `json:"ok"`
	Quick         bool     `json:"quick"`
	SchemaVersion int      `json:"schema_version"`
	Seconds       float64  `json:"seconds"`
	Problems      []string `json:"problems"`
}

// Vacuum is the size of the database before and after a vacuum.
type Vacuum struct {
	BytesBefore int64   `json:"bytes_before"`
	BytesAfter  int64   `json:"bytes_after"`
	Seconds     float64 `json:"seconds"`
	Pending     bool    `json:"pending,omitempty" doc:"A reader such as Litestream holds the write-ahead log, so the file shrinks at a later checkpoint"`
}
