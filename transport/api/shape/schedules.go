package shape

import (
	"encoding/json"
	"strconv"

	"signalbox/appliance/term"
)

// Fire is a fire (agents H.6) and what we know beside it.
type Fire struct {
	ID           string  `json:"id"`
	FireID       string  `json:"fire_id"`
	ScheduleID   string  `json:"schedule_id"`
	ScheduleName string  `json:"schedule_name"`
	Engine       string  `json:"engine"`
	Origin       string  `json:"origin" limit:"enum=slot|catch_up|trigger"`
	SlotAt       *Time   `json:"slot_at"`
	CommandID    *string `json:"command_id"`
	Status       string  `json:"status"`
	ScheduledFor Time    `json:"scheduled_for"`
	FiredAt      Time    `json:"fired_at"`
	AckedAt      *Time   `json:"acked_at"`
	LatencyMS    *int64  `json:"latency_ms"`
	FinishedAt   *Time   `json:"finished_at"`
	ErrorCode    *string `json:"error_code"`
	ErrorMessage *string `json:"error_message"`
	Held         bool    `json:"held,omitempty" doc:"Buffered, and held after a restore"`
	Sent         bool    `json:"sent,omitempty" doc:"It failed after it was sent to an agent, so it may have run"`
	Unconfirmed  bool    `json:"unconfirmed,omitempty" doc:"An agent got it and did not confirm the submission, so it may have run"`
	TaskID       *string `json:"task_id" doc:"The task that it submitted; for an unconfirmed run, a task with its name and arguments"`
	TaskState    *string `json:"task_state" doc:"How the run went: that task's state. Null without a report from a worker"`
	TaskLost     bool    `json:"task_lost,omitempty" doc:"That task is lost; its state stays started"`
	TaskExpired  bool    `json:"task_expired,omitempty" doc:"That task was revoked because it expired"`
	TaskError    *string `json:"task_error" doc:"The beginning of that task's exception; needs tasks:read"`
}

// StatusText is the status with what qualifies it.
func (f Fire) StatusText() string {
	switch {
	case f.Held:
		return f.Status + " (held)"
	case f.Sent:
		return f.Status + " (sent)"
	case f.Unconfirmed:
		return f.Status + " (unconfirmed)"
	}
	return f.Status
}

// FireCandidate is an agent, and whether it may take a fire.
type FireCandidate struct {
	AgentID  string   `json:"agent_id"`
	Name     string   `json:"name"`
	State    string   `json:"state"`
	Engines  []string `json:"engines"`
	Declared bool     `json:"declared"`
	Eligible bool     `json:"eligible"`
	Reason   string   `json:"reason"`
}

// DeclaredEngines is what was declared of an agent's engines.
type DeclaredEngines struct {
	AgentID    string   `json:"agent_id"`
	Engines    []string `json:"engines"`
	DeclaredBy *string  `json:"declared_by"`
	DeclaredAt *Time    `json:"declared_at"`
	InUse      bool     `json:"in_use"`
}

// FireExplanation says why a fire is where it is.
type FireExplanation struct {
	Fire       Fire            `json:"fire"`
	Summary    string          `json:"summary"`
	Sentences  []string        `json:"sentences"`
	Codes      []string        `json:"sentence_codes" doc:"One for each sentence; most are empty"`
	WaitingFor *string         `json:"waiting_for"`
	Candidates []FireCandidate `json:"candidates"`
	Next       NextStep        `json:"next"`
	ExpiresAt  *Time           `json:"expires_at"`
}

// ScheduleExplanation says what a schedule does next, and why.
type ScheduleExplanation struct {
	ScheduleID string   `json:"schedule_id"`
	Name       string   `json:"name"`
	Summary    string   `json:"summary"`
	Sentences  []string `json:"sentences"`
	Codes      []string `json:"sentence_codes" doc:"One for each sentence; most are empty"`
	Buffered   int      `json:"buffered"`
	Held       int      `json:"held,omitempty" doc:"Runs held after a restore; not counted in buffered"`
	ExpiresAt  *Time    `json:"expires_at"`
	Next       NextStep `json:"next"`
}

// Schedule is a schedule (agents H.6): the fields of agents G.1, and why a schedule was disabled by itself.
type Schedule struct {
	ID                  string          `json:"id"`
	ProjectID           string          `json:"project_id"`
	Engine              string          `json:"engine"`
	Scheduler           string          `json:"scheduler"`
	Name                string          `json:"name"`
	TaskName            string          `json:"task_name"`
	Kind                string          `json:"kind"`
	Expression          string          `json:"expression"`
	Timezone            string          `json:"timezone"`
	DayRule             string          `json:"day_rule"`
	Queue               *string         `json:"queue"`
	Priority            string          `json:"priority"`
	Args                json.RawMessage `json:"args"`
	Kwargs              json.RawMessage `json:"kwargs"`
	IsEnabled           bool            `json:"is_enabled"`
	LastRunAt           *Time           `json:"last_run_at"`
	NextRunAt           *Time           `json:"next_run_at"`
	TotalRuns           int64           `json:"total_runs"`
	ExternalID          *string         `json:"external_id"`
	CatchUp             string          `json:"catch_up"`
	Source              string          `json:"source"`
	SourceHash          *string         `json:"source_hash"`
	ConsecutiveFailures int             `json:"consecutive_failures"`
	SkippedSlots24h     int64           `json:"skipped_slots_24h"`
	DisabledReason      *string         `json:"disabled_reason"`
	CreatedAt           Time            `json:"created_at"`
	UpdatedAt           Time            `json:"updated_at"`
	ReportedBy          *string         `json:"reported_by" doc:"The agent that reports it. Such a schedule is read-only"`
	LastTaskState       *string         `json:"last_task_state" doc:"The task_state of its newest run"`
	LastTaskLost        bool            `json:"last_task_lost,omitempty" doc:"The task_lost of its newest run"`
	ExpectedBy          *Time           `json:"expected_by" doc:"When another scheduler should have sent the next run"`
	Unmonitored         bool            `json:"unmonitored,omitempty" doc:"Its timing cannot be computed, so a missing run raises no alert"`
	OverdueSince        *Time           `json:"overdue_since" doc:"Set while its runs have stopped coming"`
}

// Misfire is a run of slots that were not fired.
type Misfire struct {
	At        Time   `json:"at"`
	FirstSlot Time   `json:"first_slot"`
	LastSlot  Time   `json:"last_slot"`
	Slots     int64  `json:"slots"`
	Reason    string `json:"reason"`
}

// ScheduleDetail is a schedule with the slots that it missed.
type ScheduleDetail struct {
	Schedule
	Notes    []string  `json:"notes"`
	Misfires []Misfire `json:"misfires" doc:"At most 20, newest first"`
	Warnings []string  `json:"warnings,omitempty" doc:"That a run is unconfirmed and may have run"`
}

// ImportChange is what an import does to one schedule.
type ImportChange struct {
	Action string   `json:"action" limit:"enum=create|update|unchanged|delete|fail"`
	Name   string   `json:"name"`
	ID     *string  `json:"id"`
	Fields []string `json:"fields"`
}

// Import is what the answers of :import and :diff share.
type Import struct {
	Changes   []ImportChange `json:"changes"`
	Warnings  []string       `json:"warnings"`
	Notes     []string       `json:"notes"`
	Unchanged int            `json:"unchanged"`
}

// The published clients read the counts of the two routes under different names.
type (
	Imported struct {
		Import
		Inserted int            `json:"inserted"`
		Updated  int            `json:"updated"`
		Deleted  int            `json:"deleted"`
		Failed   int            `json:"failed"`
		Errors   map[int]string `json:"errors" doc:"By index in the request"`
	}
	ImportDiff struct {
		Import
		Insert int `json:"insert"`
		Update int `json:"update"`
		Delete int `json:"delete"`
	}
)

// WrittenSchedule is a schedule with what speaks against that its fires are run.
type WrittenSchedule struct {
	Schedule
	Asked
	Notes         []string `json:"notes" doc:"How its cron expression is interpreted"`
	Warnings      []string `json:"warnings" doc:"For example, that no agent lists its engine or scheduler"`
	WaitingRuns   int      `json:"waiting_runs,omitempty" doc:"Due before it was disabled or changed, and still waiting for an agent"`
	SentRuns      int      `json:"sent_runs,omitempty" doc:"Sent to an agent before it was disabled or changed"`
	WithdrawnRuns int      `json:"withdrawn_runs,omitempty" doc:"Withdrawn by the change before an agent received them"`
}

// RunWarnings are the sentences about WithdrawnRuns, WaitingRuns and SentRuns.
func (s WrittenSchedule) RunWarnings() (list []string) {
	say := func(n int, one, many, rest string) {
		if n > 1 {
			list = append(list, strconv.Itoa(n)+many+rest)
		} else if n == 1 {
			list = append(list, one+rest)
		}
	}
	say(s.WithdrawnRuns, "1 run was", " runs were", " already due and withdrawn before reaching an agent.")
	say(s.WaitingRuns, "1 run came", " runs came", " due already and may still go to an agent.")
	say(s.SentRuns, "1 run was", " runs were", " sent to an agent already and may still run.")
	return list
}

// Asked is the command that a request has sent to another scheduler.
type Asked struct {
	CommandID *string `json:"command_id,omitempty"`
	Pending   bool    `json:"pending,omitempty"`
}

// Fired is the fire that a trigger made.
type Fired struct {
	FireID    string  `json:"fire_id"`
	CommandID *string `json:"command_id"`
	Buffered  bool    `json:"buffered"`
	Repeated  bool    `json:"repeated"`
}

// TriggeredSchedule is a schedule that was told to fire now.
type TriggeredSchedule struct {
	Schedule
	Asked
	Fire *Fired `json:"fire" doc:"Null if another scheduler was sent a command instead"`
}

// Resync counts those who were asked for their schedules.
type Resync struct {
	AgentsDispatched   int `json:"agents_dispatched"`
	SchedulersObserved int `json:"schedulers_observed"`
}

// SchedulePreview is when a timing comes due next.
type SchedulePreview struct {
	Timezone    string          `json:"timezone"`
	Runs        []Time          `json:"runs"`
	Notes       []string        `json:"notes"`
	MarkedNotes []term.Sentence `json:"marked_notes,omitempty" doc:"The notes in parts"`
}

// RegisteredTask is a task that online workers can run.
type RegisteredTask struct {
	Engine  string `json:"engine"`
	Name    string `json:"name"`
	Workers int    `json:"workers" doc:"How many have registered it"`
}
