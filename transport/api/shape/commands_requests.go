package shape

import "encoding/json"

// CommandFilter selects commands in a list or a stream.
type CommandFilter struct {
	Status  string `json:"status" check:"enum=pending|dispatched|completed|failed|timeout|cancelled"`
	AgentID UUID   `json:"agent_id"`
	Action  string `json:"action" check:"min=1,max=80"`
}

// CommandsQuery selects a page of commands.
type CommandsQuery struct {
	CommandFilter
	Since Timestamp `json:"since"`
	SearchQuery
}

// CommandStreamQuery selects a stream of command transitions.
type CommandStreamQuery struct {
	StreamQuery
	CommandID UUID `json:"command_id"`
	CommandFilter
}

// CommandRequest is a pointer to the body of any route that issues a command.
type CommandRequest interface{ Options() *CommandOptions }

// CommandOptions are the fields that all those bodies share.
type CommandOptions struct {
	AgentID        UUID   `json:"agent_id,omitzero" doc:"Default: the server, where it controls Celery's broker; else the only agent that fits"`
	IdempotencyKey string `json:"idempotency_key,omitzero" limit:"min=1,max=200" doc:"A repeat with the same key returns the same command"`
	TimeoutSeconds int    `json:"timeout_seconds,omitzero" limit:"min=1,max=86400" doc:"Default: agent.command_timeout"`
}

// Options implements CommandRequest.
func (o *CommandOptions) Options() *CommandOptions { return o }

// NewCommand issues any action.
type NewCommand struct {
	CommandOptions
	Action     string          `json:"action" limit:"required" doc:"Such as retry_task or submit_task"`
	TargetType string          `json:"target_type,omitzero" limit:"enum=task|queue|worker|bulk|schedule|scheduler" doc:"Default: the action's"`
	TargetID   string          `json:"target_id,omitzero" limit:"max=200" doc:"Default: derived from the payload"`
	Payload    json.RawMessage `json:"payload,omitzero" limit:"type=object,bytes=262144" doc:"The action's fields"`
}

// TaskTarget is the task that a command acts on.
type TaskTarget struct {
	Engine string `json:"engine,omitzero" limit:"min=1,max=40" doc:"Required unless task_id determines it"`
	TaskID string `json:"task_id" limit:"required,min=1,max=200" doc:"The id in its engine, ENGINE:TASK_ID, or the task's id"`
}

// TaskCommand cancels a task.
type TaskCommand struct {
	CommandOptions
	TaskTarget
}

// RequeueTask puts a dead letter back on its queue.
type RequeueTask struct {
	TaskCommand
	Again bool `json:"again,omitzero" doc:"Run the task even if its work is done or under way, or may be. Otherwise that is refused with 409"`
}

// RetryTask runs a task again.
type RetryTask struct {
	TaskCommand
	Again             bool            `json:"again,omitzero" doc:"Run the task even if its work is done or under way, or may be. Otherwise that is refused with 409"`
	TaskName          string          `json:"task_name,omitzero" limit:"max=500" doc:"Default: from the stored task"`
	OverrideArgs      json.RawMessage `json:"override_args,omitzero" limit:"type=array,bytes=65536" doc:"Needs override_kwargs"`
	OverrideKwargs    json.RawMessage `json:"override_kwargs,omitzero" limit:"type=object,bytes=65536" doc:"Needs override_args"`
	RecordedArguments bool            `json:"recorded_arguments,omitzero" doc:"Use the recorded arguments if Celery has not kept them"`
	Rebuild           bool            `json:"rebuild,omitzero" doc:"If no exact retry is possible, rebuild a Celery task even if it is known to differ. Otherwise that is refused"`
	OriginalHadArgs   *bool           `json:"original_had_args,omitzero" doc:"Default: from the stored task"`
	ETA               *float64        `json:"eta,omitzero" limit:"min=0,max=100000000000" doc:"When to run, in POSIX seconds"`
	ETASeconds        *int            `json:"eta_seconds,omitzero" limit:"min=0,max=86400" doc:"A delay, instead of eta"`
	Priority          string          `json:"priority,omitzero" limit:"max=40" doc:"Default: the task's reported priority"`
	SkipRetried       bool            `json:"skip_retried,omitzero" doc:"Cancel the command if another retry is in progress or was confirmed, or the task is unfinished, has succeeded or was cancelled"`
	SkipUnconfirmed   bool            `json:"skip_unconfirmed,omitzero" doc:"Cancel the command if the task may have been retried, or is lost and uses acks_late"`
}

// BulkRetryCommand makes one agent select and retry tasks.
type BulkRetryCommand struct {
	CommandOptions
	Filter RetryFilter `json:"filter" limit:"required" doc:"Needs engine. Unknown keys are ignored and audited"`
	Max    int         `json:"max,omitzero" limit:"min=1,max=10000" doc:"Default 1000"`
	SkipOptions
}

// SkipOptions say which tasks a retry of many leaves out.
type SkipOptions struct {
	SkipRetried     *bool `json:"skip_retried,omitzero" doc:"Skip tasks that a user cancelled or whose retry is in progress or was confirmed; in a bulk_retry command, also unfinished and successful ones. Default true"`
	SkipUnconfirmed *bool `json:"skip_unconfirmed,omitzero" doc:"Skip tasks whose retry was never confirmed, that are from before a restore, or that are lost and use acks_late. Default true"`
}

// RetryFilter holds the filters that agents understand (agents E.9).
type RetryFilter struct {
	Engine string    `json:"engine,omitzero" limit:"min=1,max=40"`
	State  string    `json:"state,omitzero" limit:"min=1,max=500" doc:"A task state, such as failure"`
	Status string    `json:"status,omitzero" limit:"min=1,max=500" doc:"Alias of state"`
	Queue  string    `json:"queue,omitzero" limit:"min=1,max=500"`
	Name   string    `json:"name,omitzero" limit:"min=1,max=500"`
	Since  Timestamp `json:"since,omitzero"`
	Until  Timestamp `json:"until,omitzero"`
}

// PurgeQueue deletes every message in a queue.
type PurgeQueue struct {
	CommandOptions
	Queue         string `json:"queue" limit:"required,min=1,max=200"`
	ConfirmToken  string `json:"confirm_token,omitzero" limit:"min=1,max=128" doc:"Default: computed from observed_depth"`
	ObservedDepth *int64 `json:"observed_depth,omitzero" limit:"min=0,max=9007199254740991" doc:"The agent refuses if the depth differs"`
	Force         bool   `json:"force,omitzero" doc:"Purge at any depth"`
	Engine        string `json:"engine,omitzero" limit:"min=1,max=40" doc:"For an agent with several engines"`
}

// WorkerCommand acts on one worker.
type WorkerCommand struct {
	CommandOptions
	WorkerName string `json:"worker_name" limit:"required,min=1,max=200" doc:"A name such as celery@host, or the worker's id"`
	Engine     string `json:"engine,omitzero" limit:"min=1,max=40" doc:"For an agent with several engines"`
}

// ResizePool changes the number of a worker's processes.
type ResizePool struct {
	WorkerCommand
	Delta int `json:"delta" limit:"required,min=-100,max=100" doc:"Processes to add or, if negative, to remove; not 0"`
}

// ConsumerCommand makes a worker start or stop consuming a queue.
type ConsumerCommand struct {
	WorkerCommand
	Queue string `json:"queue" limit:"required,min=1,max=200"`
}

// RateLimit limits how often a task may start.
type RateLimit struct {
	CommandOptions
	TaskName   string `json:"task_name" limit:"required,min=1,max=500"`
	Rate       string `json:"rate" limit:"required,min=1,max=20" doc:"0 for no limit, or a number with an optional /s, /m or /h"`
	WorkerName string `json:"worker_name,omitzero" limit:"min=1,max=200" doc:"Default: all workers"`
	Engine     string `json:"engine,omitzero" limit:"min=1,max=40" doc:"For an agent with several engines"`
}

// NewBulkRetry retries many tasks, with one command for each.
type NewBulkRetry struct {
	Filter         BulkRetryFilter `json:"filter" limit:"required" doc:"Needs at least one key. Unknown keys are ignored and audited"`
	Max            int             `json:"max,omitzero" limit:"min=1,max=10000" doc:"Default 1000; the oldest come first"`
	AgentID        UUID            `json:"agent_id,omitzero" doc:"Default: any eligible agent"`
	IdempotencyKey string          `json:"idempotency_key,omitzero" limit:"min=1,max=200"`
	DryRun         bool            `json:"dry_run,omitzero"`
	SkipOptions
	RecordedArguments bool `json:"recorded_arguments,omitzero" doc:"Use the recorded arguments if Celery has not kept them"`
	Rebuild           bool `json:"rebuild,omitzero" doc:"If no exact retry is possible, rebuild a Celery task even if it is known to differ. Otherwise that is refused"`
	ConfirmCount      *int `json:"confirm_count,omitzero" limit:"min=0,max=10000" doc:"The expected number of tasks"`
}

// BulkRetryFilter selects the tasks of a bulk retry.
type BulkRetryFilter struct {
	RetryFilter
	TaskIDs       []string  `json:"task_ids,omitzero" limit:"min=1,max=10000,each=200"`
	Worker        string    `json:"worker,omitzero" limit:"min=1,max=500"`
	Priority      string    `json:"priority,omitzero" limit:"enum=critical|high|normal|low"`
	Search        string    `json:"search,omitzero" limit:"min=1,max=500" doc:"Part of the name or task id. A UUID matches from its beginning, and a number in another id only as a whole"`
	Containing    string    `json:"containing,omitzero" limit:"min=1,max=500" doc:"Part of the arguments or result"`
	Words         string    `json:"words,omitzero" limit:"min=1,max=500" doc:"Words of the name, arguments, result, errors or tracebacks. Takes -word, OR, \"a phrase\", prefix*, *part*"`
	Failure       UUID      `json:"failure,omitzero" doc:"Id of a failure group"`
	FailedAgainIn UUID      `json:"failed_again_in,omitzero" doc:"Id of a bulk retry: its tasks whose last retry has failed. Not with task_ids"`
	Time          string    `json:"time,omitzero" limit:"enum=seen|activity|finished" doc:"What since and until apply to. seen (default): arrival at the server. activity: when the task ended, else started, else was received. finished: only successes and failures, as in trends"`
	UpdatedBefore Timestamp `json:"updated_before,omitzero" doc:"Set to the time of a dry run to skip tasks that have failed since"`
}

// BulkRetriesQuery selects a page of bulk retries.
type BulkRetriesQuery struct {
	Open bool `json:"open" doc:"Only unfinished ones"`
	PageQuery
}

// BulkTasksQuery selects a page of a bulk retry's tasks.
type BulkTasksQuery struct {
	Status  string `json:"status" check:"enum=waiting|issued|completed|failed|timeout|refused|cancelled"`
	Outcome string `json:"outcome" check:"enum=succeeded|failed_again|still_running|unknown|revoked|not_retried"`
	PageQuery
}

// DeadLettersQuery selects a page of dead letters (agents E.10).
type DeadLettersQuery struct {
	Engine string `json:"engine" check:"required,min=1,max=40"`
	Queue  string `json:"queue" check:"min=1,max=200"`
	Limit  int    `json:"limit" check:"min=1,max=200" doc:"Default 100"`
	Cursor string `json:"cursor" limit:"max=200" doc:"next_cursor of the previous page"`
}
