package shape

import (
	"errors"
	"time"

	"signalbox/appliance/kit/input"
)

// AgentsQuery filters the list of agents.
type AgentsQuery struct {
	IncludeRevoked bool `json:"include_revoked"`
}

// NewAgent creates an agent.
type NewAgent struct {
	Name string `json:"name" check:"required" limit:"min=1,max=200"`
}

// EventFilter selects events in a list or a stream.
type EventFilter struct {
	Engine  string    `json:"engine" check:"min=1,max=40"`
	TaskID  string    `json:"task_id" check:"min=1,max=200"`
	Kind    string    `json:"kind" check:"min=1,max=80" doc:"Such as task.failed"`
	AgentID UUID      `json:"agent_id"`
	Since   Timestamp `json:"since"`
}

// EventsQuery selects a page of events.
type EventsQuery struct {
	EventFilter
	SearchQuery
}

// EventStreamQuery selects a stream of events.
type EventStreamQuery struct {
	StreamQuery
	EventFilter
}

// ExportQuery turns a list into a download.
type ExportQuery struct {
	Format string `json:"format" check:"enum=csv|json|xlsx" doc:"Export all rows instead of a page"`
	Fields string `json:"fields" doc:"Columns to export, separated by commas; needs format"`
	BOM    bool   `json:"bom" doc:"Begin a CSV file with a byte order mark, which Excel needs to read UTF-8"`
}

// TaskFilter selects tasks (agents H.5).
type TaskFilter struct {
	State      string    `json:"state" check:"enum=pending|received|started|success|failure|retry|revoked|rejected|unknown|all_lost|lost|orphaned|may_not_have_run|running" doc:"lost and orphaned select among the started tasks, all_lost selects both, and running the others; may_not_have_run selects the unknown ones that were never seen starting, or whose next attempt is lost"`
	Priority   string    `json:"priority" check:"enum=critical|high|normal|low"`
	Name       string    `json:"name" check:"min=1,max=500"`
	Search     string    `json:"search" check:"min=1,max=500" doc:"Part of the name or task id. A UUID matches from its beginning, and a number in another id only as a whole"`
	Containing string    `json:"containing" check:"min=1,max=500" doc:"Part of the arguments or result"`
	Words      string    `json:"words" check:"min=1,max=500" doc:"Words of the name, arguments, result, errors or tracebacks. Takes -word, OR, \"a phrase\", prefix*, *part*. Indexed, unlike search and containing"`
	Queue      string    `json:"queue" check:"min=1,max=200"`
	Worker     string    `json:"worker" check:"min=1,max=200"`
	Since      Timestamp `json:"since"`
	Until      Timestamp `json:"until"`
	Time       string    `json:"time" check:"enum=seen|activity|finished" doc:"What since and until apply to. seen (default): arrival at the server. activity: when the task ended, else started, else was received. finished: only successes and failures, as in trends"`
	Failure    UUID      `json:"failure" doc:"Id of a failure group"`
	BulkRetry  UUID      `json:"bulk_retry" doc:"Id of a bulk retry: its tasks, and those that their retries have made"`
	Undone     bool      `json:"undone" doc:"Only failed tasks whose work is not known to be done. Work that failed several times is listed once, as its latest failure"`
}

// TaskCountsQuery selects the tasks to count.
type TaskCountsQuery struct {
	TaskFilter
	Partial bool   `json:"partial" doc:"Count only among the newest tasks rather than wait for a long scan"`
	Cursor  string `json:"cursor" doc:"next_cursor of the previous response"`
}

// TasksQuery selects a page or an export of tasks.
type TasksQuery struct {
	TaskFilter
	Sort string `json:"sort" check:"enum=newest|slowest" doc:"slowest lists the tasks that have a run time, and needs since"`
	SearchQuery
	ExportQuery
	Brief bool `json:"brief" doc:"Return TaskBrief, which omits the large fields"`
}

// DeleteTasks selects the tasks to delete, either by id or by filter.
type DeleteTasks struct {
	TaskIDs []string  `json:"task_ids,omitzero" check:"max=1000" limit:"each=241" doc:"ENGINE:TASK_ID, a unique task_id, or a task's id"`
	State   *string   `json:"filter_state,omitzero" limit:"enum=pending|received|started|success|failure|retry|revoked|rejected|unknown"`
	Name    string    `json:"filter_name,omitzero" check:"min=1,max=500"`
	Queue   string    `json:"filter_queue,omitzero" check:"min=1,max=200"`
	Since   Timestamp `json:"filter_since,omitzero"`
	Until   Timestamp `json:"filter_until,omitzero"`
}

// FailuresQuery selects a page of failure groups.
type FailuresQuery struct {
	State    string    `json:"state" check:"enum=open|resolved|ignored"`
	Engine   string    `json:"engine" check:"min=1,max=40"`
	TaskName string    `json:"task_name" check:"min=1,max=500"`
	Since    Timestamp `json:"since" doc:"Compared with last_seen_at"`
	Until    Timestamp `json:"until" doc:"Only groups with a failure before this, and not before since"`
	PageQuery
}

// FailureQuery says how much of a failure group to return.
type FailureQuery struct {
	Latest *int      `json:"latest" check:"min=0,max=500" doc:"Number of failures to include; default 20"`
	Since  Timestamp `json:"since" doc:"Narrows the sample, latest and in_common"`
	Until  Timestamp `json:"until" doc:"Likewise; exclusive"`
}

// TrendSpan is a positive duration such as 10m or 7d.
type TrendSpan string

// Check implements bind.Checker.
func (s TrendSpan) Check() error {
	if d, err := input.Duration(string(s)); err != nil || d <= 0 {
		return errors.New("must be a positive duration such as 10m, 6h or 7d")
	}
	return nil
}

// Duration is the parsed duration, or 0 if the field was absent.
func (s TrendSpan) Duration() time.Duration {
	d, _ := input.Duration(string(s))
	return d
}

// TrendRange is the period that a trend covers.
type TrendRange struct {
	Since Timestamp `json:"since"`
	Until Timestamp `json:"until"`
	Last  TrendSpan `json:"last" doc:"A duration such as 6h or 7d, instead of since; default 24h"`
	Step  TrendSpan `json:"step" doc:"1m, 10m, 1h or 6h; default: the finest that fits"`
}

// TrendQuery selects the series of a trend.
type TrendQuery struct {
	TrendRange
	By     string `json:"by" check:"enum=task|queue|worker"`
	Name   string `json:"name" check:"min=1,max=500" doc:"One task, queue or worker; needs by"`
	Engine string `json:"engine" check:"min=1,max=40" doc:"Of the named queue; default: all engines that have it"`
	Sort   string `json:"sort" check:"enum=finished|failed|runtime|depth"`
	Limit  *int   `json:"limit" check:"min=1,max=250" doc:"Number of series; default 10"`
}

// FailureTrendsQuery selects the failure groups to count.
type FailureTrendsQuery struct {
	TrendRange
	IDs []string `json:"id" limit:"max=500" doc:"UUID of a failure group; repeat for more"`
}

// AuditQuery selects audit entries (agents H.7).
type AuditQuery struct {
	ActionPrefix string    `json:"action_prefix" check:"min=1,max=80"`
	Outcome      string    `json:"outcome" check:"min=1,max=20"`
	UserID       string    `json:"user_id" check:"min=1,max=64"`
	Since        Timestamp `json:"since"`
	PinQuery
	ExportQuery
}
