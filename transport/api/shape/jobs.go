package shape

import (
	"encoding/json"

	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
)

// DaemonCommandExplanation says where a command to a daemon stands and why; of one that belongs to a job, what the job waits for.
type DaemonCommandExplanation struct {
	Command DaemonCommand `json:"command"`
	Job     *Job          `json:"job"` // null: of none
	ArchiveExplanation
}

// JobPeer is the source or the target of a job.
type JobPeer struct {
	DaemonID string `json:"daemon_id"`
	Name     string `json:"name"`
	Online   bool   `json:"online"`
}

// JobWait is why a job waits.
type JobWait struct {
	Reason    string `json:"reason"`
	Detail    string `json:"detail"`
	ReturnsTo string `json:"returns_to"`
	RetryAt   *Time  `json:"retry_at"`
}

// JobProgress is how far a job and its active step are. Byte counts are null while the step does not know them.
type JobProgress struct {
	Fraction        float64 `json:"fraction" doc:"Of the active step"`
	OverallFraction float64 `json:"overall_fraction"`
	BytesTotal      *uint64 `json:"bytes_total" doc:"Byte counts are null while unknown"`
	BytesDone       *uint64 `json:"bytes_done"`
	AllocatedTotal  *uint64 `json:"allocated_total"`
	AllocatedDone   *uint64 `json:"allocated_done"`
	FilesTotal      uint32  `json:"files_total"`
	FilesDone       uint32  `json:"files_done"`
	BytesPerSecond  uint64  `json:"bytes_per_second"`
	MovedAt         *Time   `json:"moved_at" doc:"When a counter last changed"`
}

// Job is a job as lists and streams show it.
type Job struct {
	ID            string        `json:"id"`
	Operation     string        `json:"operation"`
	Title         string        `json:"title"`
	State         string        `json:"state"`
	Waiting       *JobWait      `json:"waiting" doc:"Also set for a running transfer that its route holds back"`
	Outcome       *string       `json:"outcome" doc:"How a cancelling job will end"`
	Source        *JobPeer      `json:"source"`
	Target        *JobPeer      `json:"target"`
	ResourceID    string        `json:"resource_id"`
	RouteID       *string       `json:"route_id"`
	ParentID      *string       `json:"parent_id"`
	EvictAfter    bool          `json:"evict_after"`
	EvictJobID    *string       `json:"evict_job_id" doc:"The eviction that continues a move"`
	Move          *string       `json:"move" doc:"How far that eviction is: evicting, held, in_trash, moved, restoring, restored or source_kept"`
	Refresh       bool          `json:"refresh"`
	Mend          bool          `json:"mend" doc:"A repair: a refresh of corrupt files only"`
	Undoes        []string      `json:"undoes,omitempty" doc:"The refreshes that this adoption undoes, oldest first"`
	Reason        *string       `json:"reason" doc:"Why it was created, unless a user started it directly"`
	BatchID       *string       `json:"batch_id"`
	PolicyID      *string       `json:"policy_id"`
	Step          *string       `json:"step" doc:"The active step"`
	StepNumber    int           `json:"step_number"`
	Steps         int           `json:"steps"`
	Attempt       int           `json:"attempt"`
	Failures      int           `json:"failures"`
	Allowance     int           `json:"allowance"`
	Committed     bool          `json:"committed"`
	Progress      JobProgress   `json:"progress"`
	Error         *ArchiveError `json:"error"`
	Revision      int64         `json:"revision"`
	Sequence      int64         `json:"sequence"`
	Foreign       bool          `json:"foreign" doc:"The server learned of it from a daemon"`
	RetainUntil   *Time         `json:"retain_until" doc:"Earliest purge of an eviction's trash"`
	Restore       *string       `json:"restore" doc:"asked or done"`
	CreatedBy     string        `json:"created_by"`
	CreatedByName *string       `json:"created_by_name,omitempty"` // when one job is read
	CreatedAt     Time          `json:"created_at"`
	StartedAt     *Time         `json:"started_at"`
	EndedAt       *Time         `json:"ended_at"`
}

// InTrash reports whether the job is an eviction that has given its content up and has a long wait ahead.
func (j *Job) InTrash() bool {
	return j.Step != nil && *j.Step == "purge" && j.Waiting != nil && (j.Waiting.Reason == "retention" || j.Waiting.Reason == "client_offline")
}

// Restored reports whether the job is an eviction that has ended with its content back in place.
func (j *Job) Restored() bool { return j.Ended() && j.Restore != nil && *j.Restore == "done" }

// AsMove is the Move of the job whose eviction this is.
func (j *Job) AsMove() string {
	switch {
	case j.State == "completed":
		return "moved"
	case j.Restored():
		return "restored"
	case j.Ended():
		return "source_kept"
	case j.Held():
		return "held"
	case j.Restore != nil:
		return "restoring"
	case j.InTrash():
		return "in_trash"
	}
	return "evicting"
}

// Held reports whether only a person can get the job on.
func (j *Job) Held() bool {
	if j.Waiting != nil {
		switch j.Waiting.Reason {
		case "operator_hold", "policy_disabled", "batch_paused", "queue_paused":
			return true
		}
	}
	return j.State == "manual"
}

// Ended reports whether nothing more happens to the job.
func (j *Job) Ended() bool {
	return j.State == "completed" || j.State == "failed" || j.State == "cancelled"
}

// Participant is how far one daemon is with a job.
type Participant struct {
	Role              string `json:"role"`
	DaemonID          string `json:"daemon_id"`
	Daemon            string `json:"daemon"`
	Online            bool   `json:"online"`
	State             string `json:"state"` // of the daemon, as control knows it
	Revision          int64  `json:"revision"`
	Sequence          int64  `json:"sequence"`
	ConfirmedRevision int64  `json:"confirmed_revision"`
	ConfirmedSequence int64  `json:"confirmed_sequence"`
	Committed         bool   `json:"committed"`
	CommitSHA256      string `json:"commit_evidence_sha256"`
	Assigned          bool   `json:"assigned"`
	WoundDown         bool   `json:"wound_down"`
	Closed            bool   `json:"closed"`
	Reported          Opaque `json:"reported"` // cursor that the daemon named last, or null
	ReportedAt        *Time  `json:"reported_at"`
}

// JobStep is a step of a job with its evidence.
type JobStep struct {
	Step         string  `json:"step"`
	Weight       uint32  `json:"weight" doc:"Thousandths of the job"`
	State        string  `json:"state" doc:"done, active or pending"`
	Role         string  `json:"role"`
	Daemon       *string `json:"daemon"`
	Attempts     int     `json:"attempts"`
	Evidence     Opaque  `json:"evidence" doc:"Null until the step is done"`
	EvidenceSHA  *string `json:"evidence_sha256"`
	EvidenceFrom *Time   `json:"evidence_at"`
	Warning      string  `json:"warning,omitempty" doc:"Why a verification may have read a cache instead of the disk"`
}

// DaemonDelivery is one hand-over of a command to a daemon.
type DaemonDelivery struct {
	Attempt    uint32  `json:"attempt"`
	Generation int64   `json:"generation" doc:"Of the connection that was used"`
	ClaimedAt  Time    `json:"claimed_at"`
	SentAt     *Time   `json:"sent_at"`
	AckedAt    *Time   `json:"acked_at"`
	Outcome    string  `json:"outcome"`
	Reason     *string `json:"reason"`
}

// DaemonCommand is a durable command to a daemon.
type DaemonCommand struct {
	ID          string           `json:"id"`
	Kind        string           `json:"kind"`
	Step        *string          `json:"step"`
	StepAttempt uint32           `json:"step_attempt"`
	DaemonID    string           `json:"daemon_id"`
	Daemon      string           `json:"daemon"` // its name
	State       string           `json:"state"`
	Lease       string           `json:"lease"`
	SHA256      string           `json:"payload_sha256"`
	Attempts    uint32           `json:"attempts"`
	Allowance   uint32           `json:"allowance"`
	Held        *string          `json:"held" doc:"Why it is not being sent"`
	Error       *ArchiveError    `json:"error"`
	IssuedAt    Time             `json:"issued_at"`
	FirstSentAt *Time            `json:"first_sent_at"`
	LastSentAt  *Time            `json:"last_sent_at"`
	AckedAt     *Time            `json:"acked_at"`
	Deliveries  []DaemonDelivery `json:"deliveries"`
}

// Reservation is something that a job keeps other jobs from.
type Reservation struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
}

// ArchiveExplanation says where a job or a command stands, and what to do.
type ArchiveExplanation struct {
	Summary    string   `json:"summary"`
	Sentences  []string `json:"sentences"`
	WaitsFor   string   `json:"waits_for"`
	NextAction string   `json:"next_action"`
}

// JobExplanation is a job in plain words with the ledger of what its daemons were told.
type JobExplanation struct {
	ArchiveExplanation
	Commands []DaemonCommand `json:"commands"`
	Marked   job.Marked      `json:"marked"`
}

// JobDecision is something that a person can decide about a job now.
type JobDecision struct {
	Name   string  `json:"name" doc:"retry, restore, cancel, resume, complete or abandon"`
	Barred *string `json:"barred" doc:"Why it cannot be resumed: no_definition, undone or ended"`
	Daemon *string `json:"daemon" doc:"Where it has ended"`
}

// JobDetail is everything about one job but its story.
type JobDetail struct {
	Job
	Definition   Opaque             `json:"definition" doc:"Null until the job is assigned"`
	PreviewID    *string            `json:"preview_id"`
	Participants []Participant      `json:"participants"`
	StepList     []JobStep          `json:"step_list"`
	Commands     []DaemonCommand    `json:"commands"`
	Reservations []Reservation      `json:"reservations"`
	Alerts       []Alert            `json:"alerts"`
	Explanation  ArchiveExplanation `json:"explanation"`
	Decisions    []JobDecision      `json:"decisions" doc:"What a user can do now"`
	OldVersions  *OldVersions       `json:"old_versions" doc:"Of a committed refresh"`
	UndoJobID    *string            `json:"undo_job_id,omitempty" doc:"The job that undoes this refresh"`
	KeepsSource  bool               `json:"keeps_source" doc:"It, its batch or its policy was stopped, so it evicts nothing"`
	CancelEffect *string            `json:"cancel_effect" doc:"What a cancel did, if the state does not show it"`
	Policy       *JobPolicy         `json:"policy" doc:"The policy that created it, if that still exists"`
}

// OldVersions is where a refresh has put what it took out of the target's copy.
type OldVersions struct {
	Daemon string `json:"daemon"`
	Root   string `json:"root"`
	Dir    string `json:"dir" doc:"Below the root. If the root has a state_dir, that stands for .archive-control"`
	Files  uint32 `json:"files"`
	Bytes  uint64 `json:"bytes"`
}

// JobEntry is one line of a job's story.
type JobEntry struct {
	Cursor    string          `json:"cursor"` // of the stream, behind this entry
	At        Time            `json:"at"`
	Event     string          `json:"event"`
	State     string          `json:"state" doc:"Of the job after the event"`
	Daemon    *string         `json:"daemon"`
	CommandID *string         `json:"command_id"`
	Detail    json.RawMessage `json:"detail"`
}

// JobEntryDetail reads the Detail of a JobEntry, which the server hands on as it was stored. Each event has some of it.
type JobEntryDetail struct {
	Operation   string        `json:"operation"`
	Title       string        `json:"title"`
	By          string        `json:"by"`
	Placeholder bool          `json:"placeholder"`
	From        string        `json:"from"`
	To          string        `json:"to"`
	Because     string        `json:"because"`
	Rule        string        `json:"rule"`
	Reason      string        `json:"reason"`
	ReturnsTo   string        `json:"returns_to"`
	Detail      string        `json:"detail"`
	Until       string        `json:"until"`
	Outcome     string        `json:"outcome"`
	Command     string        `json:"command"`
	Step        string        `json:"step"`
	Attempt     int64         `json:"attempt"`
	Attempts    int64         `json:"attempts"`
	Late        string        `json:"late"`
	Disposition string        `json:"disposition"`
	Event       string        `json:"event"`
	Sequence    int64         `json:"sequence"`
	Committed   bool          `json:"committed"`
	Code        string        `json:"code"`
	SHA256      string        `json:"sha256"`
	Events      int64         `json:"events"`
	NewEvents   int64         `json:"new_events"`
	Defect      string        `json:"defect"`
	Decision    string        `json:"decision"`
	Note        string        `json:"note"`
	EvictJob    string        `json:"evict_job"`
	Error       *ArchiveError `json:"error"`
}

// ReportedCursor is what people are shown of the cursor that a daemon named last, a message of the daemon protocol.
type ReportedCursor struct {
	State     string `json:"state"`
	Revision  int64  `json:"revision"`
	Sequence  int64  `json:"last_event_sequence"`
	Committed bool   `json:"committed"`
}

// Says reads Reported. It is nil if the daemon has named no cursor.
func (p Participant) Says() (c *ReportedCursor) {
	if json.Unmarshal(p.Reported.Raw, &c) != nil {
		return nil
	}
	return c
}

// Preview is what a job would do, and whether it may start.
type Preview struct {
	ID           string            `json:"id"`
	Operation    string            `json:"operation"`
	State        string            `json:"state" doc:"running, passed or failed"`
	Summary      preflight.Summary `json:"summary" doc:"shares_bytes means that both sides would be links to the same data"`
	Warnings     []string          `json:"warnings"`
	WarningCodes []string          `json:"warning_codes" doc:"One for each warning, such as by_digests or left_out"`
	Error        *ArchiveError     `json:"error"`
	Started      bool              `json:"started"` // a job was made of it
	JobID        *string           `json:"job_id" doc:"The job that was started from it"`
	CreatedAt    Time              `json:"created_at"`
	FinishedAt   *Time             `json:"finished_at"`
	Request      *PreviewRequest   `json:"request,omitempty"`
}

// PreviewRequest is what a preview is about.
type PreviewRequest struct {
	SourceID         string `json:"source_id"`
	TargetID         string `json:"target_id"`
	ResourceID       string `json:"resource_id"`
	Root             string `json:"root"`
	Dir              string `json:"dir"`
	EvictAfter       bool   `json:"evict_after"`
	Mend             bool   `json:"mend"`
	RetentionSeconds int64  `json:"retention_seconds"` // of what is given up
}

// Planned reports whether the preview has its sums and files.
func (v *Preview) Planned() bool { return v.State == "passed" || v.WantsConsent() }

// WantsConsent reports a preview that was refused only because something would be left out.
func (v *Preview) WantsConsent() bool {
	return v.Error != nil && v.Error.Details["consent"] == "leave_out"
}

// PlannedFile is what a job would do to one file.
type PlannedFile struct {
	Index   uint32  `json:"index"`
	Path    string  `json:"path"`
	Action  string  `json:"action" doc:"transfer, present_at_target, synthesize or omit"`
	Method  *string `json:"method"` // expected at the target
	Bytes   uint64  `json:"bytes"`
	Warning *string `json:"warning"`
	Kind    *string `json:"kind"`
	Change  *string `json:"change" doc:"new, changed, gone, attributes or left_out"`
}

// JobRecord is one change of a job, with the job as it is now.
type JobRecord struct {
	Type   string    `json:"type" doc:"job, or end for the last record"`
	Cursor string    `json:"cursor"`
	Entry  *JobEntry `json:"entry" doc:"Null for progress and for the initial state"`
	Job    Job       `json:"job"`
	More   bool      `json:"more" doc:"Another record follows immediately"`
}
