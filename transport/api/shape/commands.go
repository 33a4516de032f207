package shape

import "encoding/json"

// BulkRetry is a bulk retry with its counts.
type BulkRetry struct {
	ID           string          `json:"id" doc:"Also the id of its parent command"`
	ProjectID    string          `json:"project_id"`
	Status       string          `json:"status"`
	Engine       string          `json:"engine"`
	AgentID      *string         `json:"agent_id"`
	Filter       json.RawMessage `json:"filter"`
	Total        int             `json:"total"`
	BeyondMax    int             `json:"beyond_max,omitempty" doc:"Tasks that matched too and were left out because of max, counted up to 10000"`
	RestCommand  string          `json:"rest_command,omitempty" doc:"The command that retries those; missing if the request named its tasks"`
	Waiting      int             `json:"waiting"`
	InFlight     int             `json:"in_flight"`
	Completed    int             `json:"completed"`
	Failed       int             `json:"failed"`
	Unconfirmed  int             `json:"unconfirmed,omitempty" doc:"How many of the failed retries may have run all the same"`
	TimedOut     int             `json:"timeout"`
	Refused      int             `json:"refused"`
	Cancelled    int             `json:"cancelled"`
	WaitingFor   *string         `json:"waiting_for"`
	Error        *string         `json:"error"`
	IssuedBy     *string         `json:"issued_by"`
	IssuedByName *string         `json:"issued_by_name,omitempty"`
	Caveat       string          `json:"caveat,omitempty" doc:"What rebuilt Celery retries lose; absent if there are none"`
	CreatedAt    Time            `json:"created_at"`
	EndedAt      *Time           `json:"ended_at"`
	TimeoutAt    Time            `json:"timeout_at"`
	PausedAt     *Time           `json:"paused_at"`
	Skipped      []SkippedTasks  `json:"skipped,omitempty" doc:"Tasks left out because of an earlier retry"`
	BulkOutcomes

	RetriedLater map[string]int `json:"retried_later,omitempty" doc:"By their outcome here, the tasks that a later retry has taken up"`
}

// BulkOutcomes count a bulk retry's tasks by what has become of its own retries. They add up to its total.
type BulkOutcomes struct {
	Succeeded    int `json:"succeeded,omitempty" doc:"Tasks whose retry has succeeded. This and the following counts are missing from the responses to start, pause and resume"`
	FailedAgain  int `json:"failed_again,omitempty" doc:"Tasks whose retry has failed. The filter failed_again_in retries them"`
	StillRunning int `json:"still_running,omitempty" doc:"Tasks whose retry waits to be sent, is queued or runs"`
	Unknown      int `json:"unknown,omitempty" doc:"Tasks whose retry is unconfirmed, lost or without a result"`
	Revoked      int `json:"revoked,omitempty" doc:"Tasks whose retry was cancelled or has expired after it was queued"`
	NotRetried   int `json:"not_retried,omitempty" doc:"Tasks for which no retry was queued"`
	Steps        int `json:"steps,omitempty" doc:"Retried tasks that are known or likely steps of a Celery workflow, which their rebuilt retry does not continue"`
	LikelySteps  int `json:"likely_steps,omitempty" doc:"Of steps, those that are only likely: see workflow_role"`
}

// OutcomeCounts returns the counts by the words of BulkTask.Outcome.
func OutcomeCounts[Outcome ~string](o BulkOutcomes) map[Outcome]int {
	return map[Outcome]int{"succeeded": o.Succeeded, "failed_again": o.FailedAgain, "still_running": o.StillRunning, "unknown": o.Unknown,
		"revoked": o.Revoked, "not_retried": o.NotRetried}
}

func (b *BulkRetry) Terminal() bool { return Command{Status: b.Status}.Terminal() }

// BulkPlan is what a dry run answers.
type BulkPlan struct {
	DryRun       bool           `json:"dry_run"`
	Count        int            `json:"count"`
	More         bool           `json:"more" doc:"More than max tasks match"`
	BeyondMax    int            `json:"beyond_max,omitempty" doc:"How many more, counted up to 10000"`
	MustConfirm  bool           `json:"must_confirm"`
	Engine       *string        `json:"engine"`
	RejectedKeys []string       `json:"rejected_keys" doc:"Ignored filter keys"`
	LeftOut      int            `json:"left_out" doc:"Tasks that are skipped"`
	Unconfirmed  int            `json:"unconfirmed" doc:"Counted tasks whose earlier retry was never confirmed"`
	Steps        int            `json:"steps,omitempty" doc:"Counted tasks that are known or likely steps of a Celery workflow"`
	LikelySteps  int            `json:"likely_steps,omitempty" doc:"Of steps, those that are only likely: see workflow_role"`
	Warning      string         `json:"warning,omitempty" doc:"Set if counted tasks may run twice: without a known end, already retried, or from before a restore; if a user cancelled them; or if they have expired or may have changed their arguments"`
	Caveat       string         `json:"caveat,omitempty" doc:"What rebuilt Celery retries lose; absent if there are none"`
	Until        Time           `json:"until"`
	WaitingFor   *string        `json:"waiting_for"`
	Tasks        []PlannedTask  `json:"tasks" doc:"The first 20"`
	Skipped      []SkippedTasks `json:"skipped,omitempty" doc:"Tasks left out because of an earlier retry"`

	ArgumentsMissing    int    `json:"arguments_missing,omitempty" doc:"Counted tasks that probably cannot be retried, because Celery has not kept their arguments"`
	ArgumentsUnverified int    `json:"arguments_unverified,omitempty" doc:"Counted tasks that can be retried only if Celery has kept their arguments, which no retry has shown yet"`
	ArgumentsWarning    string `json:"arguments_warning,omitempty" doc:"Explains these two counts"`
}

// SkippedTasks are the tasks that a retry leaves out for one reason.
type SkippedTasks struct {
	Reason  string   `json:"reason" doc:"retried, in_progress, unconfirmed, redelivered, ran_again, resent, maybe_resent, returned, maybe_cancelled, prefetched, unfinished, succeeded, cancelled, expired, changed_arguments, chord, step, other_queue, no_message, or after a restore held or unknown"`
	Count   int      `json:"count"`
	TaskIDs []string `json:"task_ids" doc:"The first 100"`
	Summary string   `json:"summary"`
}

// PlannedTask is a task that a bulk retry would take.
type PlannedTask struct {
	TaskID     string  `json:"task_id"`
	TaskName   string  `json:"task_name"`
	Engine     string  `json:"engine"`
	Queue      *string `json:"queue"`
	State      string  `json:"state"`
	FinishedAt *Time   `json:"finished_at"`
}

// BulkTask is one task of a bulk retry.
type BulkTask struct {
	Position  int     `json:"position"`
	TaskID    string  `json:"task_id"`
	TaskName  string  `json:"task_name"`
	Status    string  `json:"status"`
	CommandID *string `json:"command_id"`
	AgentID   *string `json:"agent_id"`
	Error     *string `json:"error"`
	IssuedAt  *Time   `json:"issued_at"`
	EndedAt   *Time   `json:"ended_at"`

	Unconfirmed  bool    `json:"unconfirmed,omitempty" doc:"The retry may have run, whatever its status"`
	NewTaskID    *string `json:"new_task_id"`
	NewTaskState *string `json:"new_task_state"`
	Outcome      string  `json:"outcome" doc:"succeeded, failed_again, still_running, unknown, revoked or not_retried; later retries count too"`
	LastTaskID   string  `json:"last_task_id" doc:"The task that shows the outcome: this one, or one that a retry made"`
}

// DeadLetter is one entry of a listing (agents E.10).
type DeadLetter struct {
	TaskID       string  `json:"task_id"`
	TaskName     *string `json:"task_name"`
	Queue        *string `json:"queue"`
	FailedAt     *string `json:"failed_at"`
	ErrorExcerpt *string `json:"error_excerpt"`
	Attempts     *int64  `json:"attempts"`
}

// DeadLetterPage is a page of an engine's dead letters.
type DeadLetterPage struct {
	Entries    []DeadLetter `json:"entries"`
	NextCursor *string      `json:"next_cursor"`
	Total      *int64       `json:"total"`
	Engine     string       `json:"engine"`
}

// Command is a command (agents E.9).
type Command struct {
	ID           string          `json:"id"`
	ProjectID    string          `json:"project_id"`
	AgentID      *string         `json:"agent_id" doc:"Null for the parent of a bulk retry, and with by_server"`
	ByServer     bool            `json:"by_server,omitempty" doc:"The server sends it to Celery's broker itself"`
	IssuedBy     *string         `json:"issued_by"`
	IssuedByName *string         `json:"issued_by_name,omitempty" doc:"Name of the user or API key"`
	RuleName     *string         `json:"rule_name,omitempty" doc:"Automation rule that issued it, with the permissions of issued_by"`
	Action       string          `json:"action"`
	TargetType   string          `json:"target_type"`
	TargetID     *string         `json:"target_id"`
	Payload      json.RawMessage `json:"payload"`
	Status       string          `json:"status"`
	Result       json.RawMessage `json:"result"`
	Error        *string         `json:"error"`
	IssuedAt     Time            `json:"issued_at"`
	DispatchedAt *Time           `json:"dispatched_at"`
	CompletedAt  *Time           `json:"completed_at"`
	TimeoutAt    Time            `json:"timeout_at"`
	Caveat       string          `json:"caveat,omitempty" doc:"Set if a completed command's effect is limited or cannot be confirmed, or if a cancel met a retry of its task"`
	Warning      string          `json:"warning,omitempty" doc:"Why a retry may run its task twice, late or with changed arguments. Unless the task is lost, only the response that issues it has this"`
	Skipped      []SkippedTasks  `json:"skipped,omitempty" doc:"Tasks left out so that they do not run twice"`
	Unconfirmed  int             `json:"unconfirmed,omitempty" doc:"Retries that the agent reports as failed, but that may have run"`
}

// Terminal reports whether nothing more happens to the command, except a late result, which changes nothing.
func (c Command) Terminal() bool {
	switch c.Status {
	case "completed", "failed", "timeout", "cancelled":
		return true
	}
	return false
}

// Delivery is one hand-over of a command.
type Delivery struct {
	Attempt    int     `json:"attempt"`
	Transport  string  `json:"transport"`
	SessionID  string  `json:"session_id"`
	WorkerID   *string `json:"worker_id"`
	ClaimedAt  Time    `json:"claimed_at"`
	SentAt     *Time   `json:"sent_at"`
	AckedAt    *Time   `json:"acked_at"`
	FinishedAt *Time   `json:"finished_at"`
	Outcome    string  `json:"outcome"`
	Reason     *string `json:"reason"`
}

// Transition is one change of a command.
type Transition struct {
	Seq    int64   `json:"seq"`
	At     Time    `json:"at"`
	Status string  `json:"status"`
	Event  string  `json:"event"`
	Detail *string `json:"detail"`
}

// CommandExplanation says where a command stands and why.
type CommandExplanation struct {
	Command    Command      `json:"command"`
	Summary    string       `json:"summary"`
	Sentences  []string     `json:"sentences"`
	Codes      []string     `json:"sentence_codes" doc:"One for each sentence; most are empty"`
	WaitingFor *string      `json:"waiting_for"`
	Candidates []Candidate  `json:"candidates"`
	Next       NextStep     `json:"next"`
	Deliveries []Delivery   `json:"deliveries"`
	Timeline   []Transition `json:"timeline"`
}

// Candidate is a session, and whether it may take a command.
type Candidate struct {
	SessionID string  `json:"session_id"`
	Transport string  `json:"transport"`
	WorkerID  *string `json:"worker_id"`
	Eligible  bool    `json:"eligible"`
	Reason    string  `json:"reason"`
}

// NextStep is what happens next if nobody acts.
type NextStep struct {
	Code string `json:"code,omitempty" doc:"nothing, timeout, overdue, bulk_timeout or expiry"`
	What string `json:"what"`
	At   *Time  `json:"at"`
}
