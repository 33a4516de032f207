package shape

import (
	"encoding/json"
	"strings"

	"signalbox/appliance/kit/human"
)

// Failure is a group of failed tasks.
type Failure struct {
	ID              string   `json:"id"`
	ProjectID       string   `json:"project_id"`
	Fingerprint     string   `json:"fingerprint"`
	CatchAll        bool     `json:"catch_all"`
	Engine          string   `json:"engine"`
	TaskName        string   `json:"task_name"`
	ExceptionClass  string   `json:"exception_class"`
	Frames          []string `json:"frames"`
	State           string   `json:"state"`
	StateBy         *string  `json:"state_by"`
	StateAt         Time     `json:"state_at"`
	Reopened        int      `json:"reopened"`
	Failures        int64    `json:"failures"`
	FirstSeenAt     Time     `json:"first_seen_at"`
	LastSeenAt      Time     `json:"last_seen_at"`
	SampleTaskID    string   `json:"sample_task_id"`
	SampleException string   `json:"sample_exception"`

	InPeriod *FailurePeriod `json:"in_period,omitempty" doc:"With since or until. In lists, the other fields cover all time"`
}

// FailurePeriod is a group's stored failures between since and until.
type FailurePeriod struct {
	Failures int64 `json:"failures"`
	FirstAt  *Time `json:"first_at"`
	LastAt   *Time `json:"last_at"`

	SampleTaskID    string `json:"sample_task_id" doc:"Of the newest in the period; empty if its tasks were deleted"`
	SampleException string `json:"sample_exception"`
}

// CameBack reports whether a failure, and not a person, has opened the group again.
func (g Failure) CameBack() bool { return g.Reopened > 0 && g.State == "open" && g.StateBy == nil }

// Since is when it came back, or else was first seen.
func (g Failure) Since() Time {
	if g.CameBack() {
		return g.StateAt
	}
	return g.FirstSeenAt
}

// FailedTask is one failure of a group.
type FailedTask struct {
	EventID    string     `json:"event_id"`
	Engine     string     `json:"engine"`
	TaskID     string     `json:"task_id"`
	OccurredAt Time       `json:"occurred_at"`
	TaskName   *string    `json:"task_name"`
	TaskState  *string    `json:"task_state" doc:"Current state; null if the task is no longer stored"`
	Arguments  string     `json:"arguments,omitempty" doc:"The beginning of args and kwargs; needs tasks:read"`
	Retry      *TaskRetry `json:"retry"`
}

// FailureDetail is a group of failures with its latest tasks.
type FailureDetail struct {
	Failure
	SampleTraceback *string      `json:"sample_traceback"`
	Latest          []FailedTask `json:"latest" doc:"Newest first"`
	InCommon        InCommon     `json:"in_common" doc:"Computed from the latest 500 failures"`
	Undone          *UndoneWork  `json:"undone,omitempty" doc:"Computed from the latest 10000 failures. Missing if nothing is undone, with a period, and if latest is 0"`
}

// ChangedFailure is a group after a change of its state.
type ChangedFailure struct {
	Failure
	Undone *UndoneWork `json:"undone,omitempty" doc:"What a group that is now resolved or ignored has left undone"`
}

// UndoneWork is what the tasks of a failure group have left undone.
type UndoneWork struct {
	NotDone int    `json:"not_done" doc:"Failed tasks without a retry, or whose retries have not succeeded so far"`
	Summary string `json:"summary" doc:"Also counts tasks that may not be done, and workflows that a retry did not continue"`
	Detail  string `json:"detail"`
	Next    string `json:"next,omitempty" doc:"The command that lists the tasks, if there are any"`
}

// InCommon is what the tasks of a group's latest failures have in common.
type InCommon struct {
	Tasks        int         `json:"tasks"`
	More         bool        `json:"more"`
	Retryable    int         `json:"retryable"`
	RetryWarning string      `json:"retry_warning,omitempty" doc:"Counts the failed tasks that may have been retried, which retryable leaves out"`
	Workers      []TaskShare `json:"workers"`
	Queues       []TaskShare `json:"queues"`
	Agents       []TaskShare `json:"agents"`
}

// TaskShare is how many tasks belong to a worker, queue or agent.
type TaskShare struct {
	Name  string `json:"name"`
	Tasks int    `json:"tasks"`
}

// Event is one event (agents H.5).
type Event struct {
	ID         string          `json:"id"`
	ProjectID  string          `json:"project_id"`
	AgentID    string          `json:"agent_id"`
	Engine     string          `json:"engine"`
	TaskID     string          `json:"task_id"`
	Kind       string          `json:"kind"`
	OccurredAt Time            `json:"occurred_at"`
	Payload    json.RawMessage `json:"payload"`
}

// Task is a task (agents H.5).
type Task struct {
	ID           string          `json:"id"`
	ProjectID    string          `json:"project_id"`
	Engine       string          `json:"engine"`
	TaskID       string          `json:"task_id"`
	Name         string          `json:"name"`
	Queue        *string         `json:"queue"`
	State        string          `json:"state"`
	Priority     string          `json:"priority" doc:"Unknown without priority_reported, although it then reads normal"`
	Args         json.RawMessage `json:"args"`
	Kwargs       json.RawMessage `json:"kwargs"`
	Result       json.RawMessage `json:"result"`
	Exception    *string         `json:"exception"`
	Traceback    *string         `json:"traceback"`
	RetryCount   int             `json:"retry_count"`
	ETA          *Time           `json:"eta"`
	ReceivedAt   *Time           `json:"received_at"`
	StartedAt    *Time           `json:"started_at"`
	FinishedAt   *Time           `json:"finished_at"`
	RuntimeMS    *int64          `json:"runtime_ms"`
	WorkerName   *string         `json:"worker_name"`
	ParentTaskID *string         `json:"parent_task_id"`
	RootTaskID   *string         `json:"root_task_id"`
	Tags         json.RawMessage `json:"tags"`
	CreatedAt    Time            `json:"created_at"`
	UpdatedAt    Time            `json:"updated_at"`

	LostAt        *Time   `json:"lost_at" doc:"Set while the task is lost; its state stays started"`
	LostReason    *string `json:"lost_reason" doc:"worker_restarted"`
	WorkerOffline bool    `json:"worker_offline" doc:"It is started, and its worker is offline. It may still run"`
	Orphaned      bool    `json:"orphaned,omitempty" doc:"It is started, its worker went away, and its outcome is unknown"`
	Expired       bool    `json:"expired,omitempty" doc:"It is revoked, because it expired before a worker could start it"`
	Settled       bool    `json:"settled,omitempty" doc:"A user has dealt with its work"`

	PriorityReported bool `json:"priority_reported,omitempty" doc:"An event has named the priority"`

	SecretsKept bool `json:"secrets_kept,omitempty" doc:"A retry that repeats the masks in args and kwargs gets the real values"`

	Undone string `json:"undone,omitempty" doc:"With the filter undone: not_done, may_not_be_done, seems_sent_again, workflow_not_continued or workflow_may_be_unfinished"`
}

// TaskCounts are totals by state.
type TaskCounts struct {
	Total          int64            `json:"total"`
	States         map[string]int64 `json:"states" doc:"States without tasks are left out. Tasks under lost and orphaned are also under started"`
	SearchedBackTo *Time            `json:"searched_back_to" doc:"Set if older tasks were not counted"`
	NextCursor     *string          `json:"next_cursor" doc:"Counts the older tasks"`
}

// TaskBrief is a task without its large fields.
type TaskBrief struct {
	ID         string     `json:"id"`
	Engine     string     `json:"engine"`
	TaskID     string     `json:"task_id"`
	Name       string     `json:"name"`
	Queue      *string    `json:"queue"`
	State      string     `json:"state"`
	WorkerName *string    `json:"worker_name"`
	Exception  *string    `json:"exception" doc:"One line"`
	RuntimeMS  *int64     `json:"runtime_ms"`
	ReceivedAt *Time      `json:"received_at"`
	CreatedAt  Time       `json:"created_at"`
	Retry      *TaskRetry `json:"retry" doc:"Newest retry of a failed, lost or orphaned task; needs commands:read"`

	Arguments     *string `json:"arguments" doc:"The beginning of args and kwargs as JSON text"`
	StartedAt     *Time   `json:"started_at"`
	LostAt        *Time   `json:"lost_at" doc:"Set while the task is lost; its state stays started"`
	LostReason    *string `json:"lost_reason" doc:"worker_restarted"`
	WorkerOffline bool    `json:"worker_offline" doc:"It is started, and its worker is offline. It may still run"`
	Orphaned      bool    `json:"orphaned,omitempty" doc:"It is started, its worker went away, and its outcome is unknown"`
	Expired       bool    `json:"expired,omitempty" doc:"It is revoked, because it expired before a worker could start it"`
	Settled       bool    `json:"settled,omitempty" doc:"A user has dealt with its work"`
	Undone        string  `json:"undone,omitempty" doc:"With the filter undone: not_done, may_not_be_done, seems_sent_again, workflow_not_continued or workflow_may_be_unfinished"`
	ActiveAt      Time    `json:"active_at" doc:"When it ended, else started, else was received"`
}

// TaskRetry is a command to run a task again, with the task that it made.
type TaskRetry struct {
	CommandID    string  `json:"command_id"`
	TaskID       string  `json:"task_id"`
	Status       string  `json:"status"`
	Error        *string `json:"error"`
	IssuedByName string  `json:"issued_by_name"`
	RuleName     string  `json:"rule_name,omitempty" doc:"Automation rule that issued it"`
	Exact        bool    `json:"exact,omitempty" doc:"The server has sent the failed Celery message again"`
	OfStep       bool    `json:"of_step,omitempty" doc:"is_step of the original; the retry does not continue its workflow"`
	Unconfirmed  bool    `json:"unconfirmed,omitempty" doc:"The retry may have run, whatever its status"`
	SucceededAs  string  `json:"succeeded_as,omitempty" doc:"For an unconfirmed retry, the task that has succeeded since: the task itself, or one with the same name and arguments"`
	IssuedAt     Time    `json:"issued_at"`
	NewTaskID    *string `json:"new_task_id"`
	NewTaskState *string `json:"new_task_state"`
}

// TaskRelated is what other records say about a task.
type TaskRelated struct {
	Exception    *string      `json:"exception"`
	FailureID    *string      `json:"failure_id"`
	RetryOf      *TaskRetry   `json:"retry_of"`
	Retries      []*TaskRetry `json:"retries"`
	IsStep       bool         `json:"is_step" doc:"workflow_role is step or likely_step"`
	WorkflowRole string       `json:"workflow_role,omitempty" doc:"step or standalone, as its worker has reported; otherwise likely_step if another task sent it, or unknown. A rebuilt retry has that of its original"`
	Expired      *bool        `json:"expired" doc:"Whether a revoked task expired; null if its agent does not report that"`

	RetryState string `json:"retry_state" doc:"Why a retry may run it twice or against a cancel: none, in_progress, retried, unconfirmed, redelivered, ran_again, resent, maybe_resent, resend_unknown, returned, maybe_cancelled, unfinished, succeeded, cancelled, settled, end_unknown, start_unknown, or after a restore held or unknown"`
	CancelNote string `json:"cancel_note,omitempty" doc:"When the task was cancelled, and whether it ran all the same"`

	NeedsAgain   bool   `json:"needs_again,omitzero" doc:"A retry may repeat its work, and is refused without again"`
	RetryOutcome string `json:"retry_outcome,omitempty" doc:"What has become of its retries and of theirs: succeeded, failed_again, still_running, unknown or revoked"`
	LastTaskID   string `json:"last_task_id,omitempty" doc:"The task that shows retry_outcome"`

	ExactRetry     bool   `json:"exact_retry,omitzero" doc:"A retry that changes nothing sends the failed Celery message again. Any other is rebuilt by an agent"`
	MessageLeftOut string `json:"message_left_out,omitempty" doc:"Why its worker's report had no message: too_large, queue_full, no_queue or unreadable"`
	RetryRefusal   string `json:"retry_refusal,omitempty" doc:"Why such a retry is refused"`
	NeedsRebuild   bool   `json:"needs_rebuild,omitzero" doc:"rebuild lifts that refusal"`

	PastExpiry      bool `json:"past_expiry" doc:"A retry would run after the expires time of this Celery task, or of the one that it is a retry of"`
	ArgumentsAtRisk bool `json:"arguments_at_risk" doc:"A rebuilt retry gets a list or dict argument as this Celery task left it, which may be changed"`

	OtherQueue string `json:"other_queue,omitempty" doc:"The queue on which a rebuilt retry is known to run instead of this task's"`

	Attempts          []TaskAttempt `json:"attempts"`           // oldest first; of a long series the last hundred
	Receipts          int           `json:"receipts"`           // how often a worker took the task
	AttemptsAmbiguous bool          `json:"attempts_ambiguous"` // the reports also fit another number of attempts
}

// TaskAttempt is one run of a task, however many agents reported it.
type TaskAttempt struct {
	Number     int     `json:"number"`
	State      string  `json:"state"` // started while no end is reported, else retry, success, failure, revoked or unknown
	WorkerName *string `json:"worker_name"`
	StartedAt  *Time   `json:"started_at"`
	FinishedAt *Time   `json:"finished_at"`
	RuntimeMS  *int64  `json:"runtime_ms"`
	Error      string  `json:"error,omitempty" doc:"Why it failed or was retried, in one line"`
}

// AttemptsNote explains what the list of attempts cannot show; it is empty for most tasks.
func (r *TaskRelated) AttemptsNote() string {
	var notes []string
	if len(r.Attempts) > 0 && r.Attempts[0].Number > 1 {
		notes = append(notes, "Earlier attempts are counted but not listed.")
	}
	if r.AttemptsAmbiguous {
		notes = append(notes, "The number of attempts is uncertain. Workers received this task "+human.Plural(r.Receipts, "time", "times")+
			", and may have returned it without running it; no single process is known to have reported every attempt.")
	}
	return strings.Join(notes, " ")
}

// TaskExplanation says where a task stands and why.
type TaskExplanation struct {
	Task       Task            `json:"task"`
	Summary    string          `json:"summary"`
	Sentences  []string        `json:"sentences"`
	WaitingFor *string         `json:"waiting_for"`
	Advice     *string         `json:"advice"`
	DueAt      *Time           `json:"due_at"`
	Candidates []TaskCandidate `json:"candidates"`
}

// TaskCandidate is a worker, and whether it may take a task.
type TaskCandidate struct {
	WorkerID string `json:"worker_id"`
	Worker   string `json:"worker"`
	Eligible bool   `json:"eligible"`
	Reason   string `json:"reason"`
}

// TaskTree is the tasks that share a root.
type TaskTree struct {
	RootTaskID string     `json:"root_task_id"`
	NodeCount  int        `json:"node_count"`
	Truncated  bool       `json:"truncated"`
	Nodes      []TaskNode `json:"nodes"`
}

// TaskNode is one task of a tree.
type TaskNode struct {
	TaskID       string  `json:"task_id"`
	Name         string  `json:"name"`
	State        string  `json:"state"`
	ParentTaskID *string `json:"parent_task_id"`
	RootTaskID   *string `json:"root_task_id"`
	ReceivedAt   *Time   `json:"received_at"`
	StartedAt    *Time   `json:"started_at"`
	FinishedAt   *Time   `json:"finished_at"`
	WaitMS       *int64  `json:"wait_ms" doc:"Until its start, from its receipt or the end of its parent, whichever came first"`
	RuntimeMS    *int64  `json:"runtime_ms"`
}

// DeletedTasks counts what a bulk delete removed.
type DeletedTasks struct {
	DeletedCount int `json:"deleted_count"`
}

// Queue is a queue (agents H.5) with its depth as last reported.
type Queue struct {
	ID            string  `json:"id"`
	ProjectID     string  `json:"project_id"`
	Name          string  `json:"name"`
	Engine        string  `json:"engine"`
	BrokerType    *string `json:"broker_type"`
	BrokerURLHint *string `json:"broker_url_hint"`
	PendingCount  *int64  `json:"pending_count"`
	LastSeenAt    Time    `json:"last_seen_at"`
	CreatedAt     Time    `json:"created_at"`

	ReservedCount  *int64 `json:"reserved_count" doc:"Taken by workers and not acknowledged; Celery on Redis"`
	ScheduledCount *int64 `json:"scheduled_count" doc:"Not due yet; Redis"`
	ConsumerCount  *int64 `json:"consumer_count" doc:"As RabbitMQ counts them"`
	CountedAt      *Time  `json:"counted_at" doc:"When the server read the counts from the broker"`
}
