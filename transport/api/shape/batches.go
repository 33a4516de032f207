package shape

import "signalbox/appliance/archive/control/batch"

// BatchCount is how many items are in a state, and their size.
type BatchCount struct {
	Items int    `json:"items"`
	Bytes uint64 `json:"bytes"`
}

// Batch is one operation on many resources, or all that one policy asks for.
type Batch struct {
	ID        string                `json:"id" doc:"A policy's batch has the policy's id"`
	Operation string                `json:"operation"`
	Title     string                `json:"title"`
	State     string                `json:"state" doc:"previewing, previewed, failed, started, finished or cancelled"`
	Paused    bool                  `json:"paused"`
	Place     *int                  `json:"place" doc:"Position in the queue, from 1"`
	Waits     *string               `json:"waits" doc:"Why its first queued item does not start"`
	Reason    string                `json:"wait_reason,omitempty" doc:"waits, without the time of the next attempt"`
	Hours     *string               `json:"hours"`
	Items     int                   `json:"items"`
	Counts    map[string]BatchCount `json:"counts" doc:"By item state"`
	Preview   batch.Sums            `json:"preview"`
	Error     *string               `json:"error" doc:"Why the preview failed"`
	CreatedBy string                `json:"created_by"`
	StartedBy *string               `json:"started_by"`
	CreatedAt Time                  `json:"created_at"`
	StartedAt *Time                 `json:"started_at"`
	EndedAt   *Time                 `json:"ended_at"`
}

// BatchItem is one resource of a batch.
type BatchItem struct {
	Number     int64    `json:"number"`
	Name       string   `json:"name"`
	ResourceID *string  `json:"resource_id"`
	Operation  string   `json:"operation"`
	Source     *JobPeer `json:"source"`
	Target     *JobPeer `json:"target"`
	State      string   `json:"state"`
	Why        *string  `json:"why" doc:"Why it waits, or how it ended"`
	Reason     *string  `json:"reason" doc:"Why it was queued"`
	Bytes      uint64   `json:"bytes"`
	Warnings   []string `json:"warnings"`
	JobID      *string  `json:"job_id"`
	RetryAt    *Time    `json:"retry_at"`
	EndedAt    *Time    `json:"ended_at"`
}

// QueueMachine is a daemon with its limit.
type QueueMachine struct {
	JobPeer
	Limit   int `json:"limit"`
	Working int `json:"working"`
}

// ArchiveQueue is the started batches in their order.
type ArchiveQueue struct {
	Paused   bool           `json:"paused"`
	Machines []QueueMachine `json:"machines"`
	Batches  []Batch        `json:"batches"`
}
