package task

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
)

// Event is one stored event (agents D.4, D.5).
type Event struct {
	No         int64 // position in the log of events
	ID         uuid.UUID
	ProjectID  uuid.UUID
	AgentID    uuid.UUID
	Engine     string
	TaskID     string
	Kind       string
	OccurredAt time.Time
	Payload    []byte // JSON object, redacted
}

// Task is the projection of a task's events (agents D.6). JSON fields hold the text that arrived, redacted; nil
// when absent.
type Task struct {
	No           int64
	ID           uuid.UUID
	ProjectID    uuid.UUID
	Engine       string
	TaskID       string
	Name         string
	Queue        *string
	State        string
	Priority     string
	Args         []byte
	Kwargs       []byte
	Sealed       []byte // both, encrypted, if they are whole but for masked secrets
	Result       []byte
	Exception    *string
	Traceback    *string
	RetryCount   int
	ETA          *time.Time
	ExpiresAt    *time.Time // only written: RetryTerms reads it
	ReceivedAt   *time.Time
	StartedAt    *time.Time
	FinishedAt   *time.Time
	RuntimeMS    *int64
	WorkerName   *string
	ParentTaskID *string
	RootTaskID   *string
	Tags         []byte
	CreatedAt    time.Time
	UpdatedAt    time.Time

	Undone UndoneAs // only in a list with Filter.Undone

	// PriorityReported tells a "normal" that an event carried from the one that stands for no priority.
	PriorityReported bool
	// Settled is set by reads only; see Records.SetSettled.
	Settled bool

	// Derived when the task is read, as for a Brief.
	Error     string // one line with class and message
	ElapsedMS *int64 // RuntimeMS, or else from start to end

	printedArgs, printedKwargs []byte // Celery's text, which is written only where an agent has given none

	history []byte // encoded; only ingest sets it
	Expired bool   // it was revoked because its time had passed
	Running
}

// Running is what is known of a started task beyond its events. It is zero in every other state.
type Running struct {
	LostAt        time.Time // zero: it is not lost
	LostReason    string
	Orphaned      bool
	WorkerOffline bool // which proves nothing: the task may run on
}

// Worker is a process that executes tasks, as events and heartbeats describe it (agents D.7).
type Worker struct {
	ID            uuid.UUID
	ProjectID     uuid.UUID
	Engine        string
	Name          string
	Hostname      *string
	PID           *int64
	Concurrency   *int64
	Queues        []string
	State         string
	LastHeartbeat *time.Time
	LoadAverage   []byte
	ActiveTasks   int64
	Processed     int64
	Failed        int64
	Succeeded     int64
	Retried       int64
	Metadata      []byte
	CreatedAt     time.Time

	// The latest task that succeeded or failed here: a heartbeat alone does not show that a worker works.
	LastFinishedAt     *time.Time
	LastFinishedTaskID *string

	Bound           bool            // its state is that of its own connection
	ByStream        bool            // or it follows its heartbeats among Celery's events; otherwise, when it was last seen
	OfflineSince    *time.Time      // set while it is not online
	OfflineReason   agent.EndReason // "": not known
	Replaced        bool            // a new worker took its place
	IsConfirmedDown bool            // it has stayed down for the grace period

	EventsOffSince  time.Time // zero unless it runs tasks without sending their events
	NameSharedSince time.Time // zero unless several live processes have its name
	Crashes         int       // processes in a row that died soon after their start
	CrashedAt       time.Time
	listsQueues     bool // it has answered with its Queues, so that an empty list means none

	Report *WorkerReport // read by GetWorker alone; nil: the worker sent none
}

// Queue is a task queue, as events and heartbeats describe it (agents D.7).
type Queue struct {
	ID            uuid.UUID
	ProjectID     uuid.UUID
	Engine        string
	Name          string
	BrokerType    *string
	BrokerURLHint *string
	PendingCount  *int64
	LastSeenAt    time.Time
	CreatedAt     time.Time

	// What the server has read from the broker, and when; nil and zero if it has not.
	ReservedCount, ScheduledCount, ConsumerCount *int64
	CountedAt                                    time.Time
	stillSince                                   time.Time // zero unless tasks wait and none is seen being taken
}
