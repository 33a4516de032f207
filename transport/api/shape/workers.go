package shape

import "encoding/json"

// FleetQuery selects workers or queues.
type FleetQuery struct {
	Engine string `json:"engine" check:"max=40"`
	Name   string `json:"name" check:"max=255"`
	Search string `json:"search" check:"max=255" doc:"Part of the name, or the beginning of the id"`
	Paged  bool   `json:"paged" doc:"Return a page instead of an array"`
	PageQuery
}

// WorkersQuery selects workers.
type WorkersQuery struct {
	State    string `json:"state" check:"enum=online|offline|draining|unknown"`
	Queue    string `json:"queue" check:"max=255" doc:"A queue that the worker consumes"`
	Departed *bool  `json:"departed" doc:"Whether it has been gone for over an hour, or down for over a day"`
	FleetQuery
}

// The values of Worker.Liveness.
const (
	ByConnection = "connection"
	ByHeartbeats = "heartbeats"
	ByLastSeen   = "last_seen"
)

// Worker is a worker (agents H.5).
type Worker struct {
	ID            string          `json:"id"`
	ProjectID     string          `json:"project_id"`
	Engine        string          `json:"engine"`
	Name          string          `json:"name"`
	Hostname      *string         `json:"hostname"`
	PID           *int64          `json:"pid"`
	Concurrency   *int64          `json:"concurrency"`
	Queues        []string        `json:"queues"`
	State         string          `json:"state"`
	LastHeartbeat *Time           `json:"last_heartbeat"`
	LoadAverage   json.RawMessage `json:"load_average"`
	ActiveTasks   int64           `json:"active_tasks"`
	Processed     int64           `json:"processed"`
	Failed        int64           `json:"failed"`
	Succeeded     int64           `json:"succeeded"`
	Retried       int64           `json:"retried"`
	CreatedAt     Time            `json:"created_at"`

	LastFinishedAt     *Time   `json:"last_finished_at"`
	LastFinishedTaskID *string `json:"last_finished_task_id"`

	Liveness      string  `json:"liveness" limit:"enum=connection|heartbeats|last_seen" doc:"What state rests on: its own connection, its heartbeats among Celery's events, or when it was last reported"`
	OfflineSince  *Time   `json:"offline_since" doc:"Set while it is not online"`
	OfflineReason *string `json:"offline_reason" doc:"shutdown, connection_lost, missed_heartbeats, revoked, server_restart, not_reconnected, not_listening, left_in_gap, busy or unresponsive"`
	IsDown        bool    `json:"is_down" doc:"Gone without a known shutdown, and not replaced by a new worker"`
	EventsOff     bool    `json:"events_off,omitempty" doc:"It runs tasks and sends no task events: start it with -E"`
}

// WorkerPage is a page of workers.
type WorkerPage struct {
	Page[Worker]
	Counts WorkerCounts `json:"counts" doc:"Of all workers of the project, whatever the filters"`
}

// WorkerCounts are the figures of a project's workers.
type WorkerCounts struct {
	Online      int64 `json:"online"`
	Down        int64 `json:"down"`
	Departed    int64 `json:"departed"`
	Total       int64 `json:"total"`
	ActiveTasks int64 `json:"active_tasks" doc:"Of the online workers, at their last report"`
}

// WorkerDetail is a worker with what it reported of itself.
type WorkerDetail struct {
	Worker
	Metadata        json.RawMessage `json:"metadata"`
	Pool            *WorkerPool     `json:"pool"`
	RegisteredTasks []string        `json:"registered_tasks" limit:"nullable" doc:"Null if not reported, or more than 2,000"`
	Advice          []WorkerAdvice  `json:"advice"`
}

// WorkerPool is the pool of a Celery worker.
type WorkerPool struct {
	Kind          *string  `json:"kind" doc:"prefork, solo, thread, gevent or eventlet"`
	Processes     []int64  `json:"processes"`
	Autoscales    bool     `json:"autoscales"`
	Prefetch      *int64   `json:"prefetch" doc:"How many tasks the worker reserves at most"`
	SoftTimeLimit *float64 `json:"soft_time_limit_seconds"`
	TimeLimit     *float64 `json:"time_limit_seconds"`
}

// WorkerAdvice points out a risky setting.
type WorkerAdvice struct {
	Code    string `json:"code"`
	Setting string `json:"setting"`
	Text    string `json:"text"`
	Snippet string `json:"snippet,omitempty" doc:"Python to add to the application"`
}
