package api

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/audit"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/maker"
	"signalbox/appliance/notify"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/capacity"
	"signalbox/appliance/ops/mastersecret"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/proposal"
	"signalbox/appliance/refusal"
	"signalbox/transport/api/shape"
)

// Records reads and deletes what agents reported; *records.Service is one.
type Records interface {
	RetentionDays() int
	ListEvents(ctx context.Context, projectNo int64, f records.EventFilter, page agent.Page) (agent.Stretch[task.Event], error)
	StreamEvents(ctx context.Context, projectNo, after int64, f records.EventFilter, limit int) (records.EventStream, error)
	EventBounds(ctx context.Context, projectNo int64) (records.EventBounds, error)
	ListTasks(ctx context.Context, projectNo int64, f task.Filter, page agent.Page) (agent.Stretch[task.Task], error)
	ListBriefs(ctx context.Context, projectNo int64, f task.Filter, page agent.Page) (agent.Stretch[records.Brief], error)
	CountTasks(ctx context.Context, projectNo int64, f task.Filter, page agent.Page) (agent.Stretch[records.StateCount], error)
	SlowestTasks(ctx context.Context, projectNo int64, f task.Filter, after records.Rank, page agent.Page) (agent.Stretch[records.Rank], error)
	RelatedTo(ctx context.Context, projectNo int64, engine, taskID string) (records.Related, error)
	RegisteredTasks(ctx context.Context, projectNo int64) ([]task.Registered, error)
	TaskNames(ctx context.Context, projectNo int64, limit int) ([]string, error)
	ResolveTasks(ctx context.Context, projectNo int64, texts []string) ([]task.Ref, error)
	GetTask(ctx context.Context, projectNo int64, engine, taskID string) (task.Task, error)
	ExplainTask(ctx context.Context, projectNo int64, engine, taskID string) (watch.Explanation, error)
	TaskTree(ctx context.Context, projectNo int64, engine, taskID string) (records.Tree, error)
	BulkDeleteTasks(ctx context.Context, projectNo int64, d records.BulkDelete) (int, error)
	SetSettled(ctx context.Context, who access.Principal, projectNo int64, engine, taskID string, settled bool) (task.Task, error)
	Gaps(ctx context.Context, projectNo int64, from, to time.Time) (task.Gaps, error)
	ListWorkers(ctx context.Context, projectNo int64, q records.FleetQuery) ([]task.Worker, error)
	CountWorkers(ctx context.Context, projectNo int64) (records.WorkerCounts, error)
	GetWorker(ctx context.Context, projectNo int64, id uuid.UUID) (task.Worker, error)
	ListQueues(ctx context.Context, projectNo int64, q records.FleetQuery) ([]task.Queue, error)
}

// AuditLog reads the audit log; audit.Bound is one.
type AuditLog interface {
	// List returns up to limit rows that match, newest first, below row number before; 0 starts at the newest.
	List(ctx context.Context, f audit.Filter, before int64, limit int) ([]audit.Record, error)
	Append(ctx context.Context, e audit.Entry) error
	Verify(ctx context.Context) (audit.Report, error)
	Watch(ctx context.Context) (_ context.Context, end func() (overtaken bool), err error)
}

// System tells how the process and its store are.
type System interface {
	Status(ctx context.Context) (Status, error)
}

// Upkeep copies and looks after the database; *store.DB does.
type Upkeep interface {
	// Backup makes a durable copy at an absolute path; after an error there is none.
	Backup(ctx context.Context, path string) error
	// IntegrityCheck returns what is wrong with the database.
	IntegrityCheck(ctx context.Context, quick bool) ([]string, error)
	// Vacuum gives free pages back to the file system.
	Vacuum(ctx context.Context) (shrunk bool, err error)
	// Space is the size of the database and how much of it is free.
	Space(ctx context.Context) (size, free int64, err error)
	SchemaVersion() int
}

// Status is the part of GET /status that no service knows.
type Status struct {
	Version       string
	StartedAt     time.Time
	StorePath     string
	StoreBytes    int64
	WALBytes      int64
	DiskBytes     int64 // 0: unknown
	DiskFreeBytes int64
	Capacity      capacity.Report
	SchemaVersion int
	Backup        backup.Status
	WebSockets    int   // live sessions
	LongPolls     int   // live sessions
	RoomAgents    int64 // registered
	Rooms         int64 // archived ones too
	MediaBytes    int64 // files of messages
	Certificates  []shape.Certificate
	Degraded      []string // reasons; empty is healthy
}

// Services are what the surface speaks to. All but Archive are needed.
// A service is an interface only where something stands in for it.
type Services struct {
	Accounts      *account.Service
	BulkRetries   *bulkretry.Service
	Capacity      *capacity.Service
	Access        *access.Directory
	Directory     *agent.Directory
	Commands      *command.Commands
	Records       Records
	Failures      *failure.Service
	Trends        *trend.Service
	Rules         *rule.Service
	Brokers       *broker.Service
	Schedules     *schedule.Schedules
	Fires         *fire.Fires
	Audit         AuditLog
	Presence      command.Presence
	Refused       Refused
	System        System
	Attention     Attention
	Held          *held.Service
	Proposals     *proposal.Service
	Recovery      *recovery.Service
	Pruning       Pruning
	MasterSecret  *mastersecret.Service
	Upkeep        Upkeep
	Backups       backup.Directory
	Drill         func(ctx context.Context, path string) (backup.Drilled, error) // "" is the newest of Backups
	OwnBackup     func(ctx context.Context, name string) (backup.File, error)    // one of Backups, unless it is another server's
	Offsite       *offsite.Uploader                                              // nil: turned off
	TakeOver      func(ctx context.Context, record func(from offsite.Owner) error) (offsite.Owner, error)
	UseReplica    func(ctx context.Context, generation int) (granted bool)
	Hub           *wake.Hub
	Rooms         RoomServices
	Notifications *notify.Service
	Makers        *maker.Service
	Archive       Archive // may be empty: then the routes of the archive plane answer that it is turned off
}

// Refused tells why the peers of each plane were turned away.
type Refused struct{ Agents, RoomAgents, Daemons *refusal.Book }
