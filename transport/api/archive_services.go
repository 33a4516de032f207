package api

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/control/registry"
	ways "signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/archivejoin"
)

// ArchiveDaemons knows the daemons; *registry.Registry is one.
type ArchiveDaemons interface {
	Daemons(ctx context.Context) ([]registry.Daemon, error)
	Daemon(ctx context.Context, id uuid.UUID) (registry.Daemon, error)
	Forget(ctx context.Context, id uuid.UUID) error
	Alerts(ctx context.Context, f registry.AlertFilter) ([]registry.Alert, error)
	Dismiss(ctx context.Context, alertNo int64) error
}

// ArchiveInventory asks daemons and keeps their answers; *inventory.Inventory is one.
type ArchiveInventory interface {
	Query(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (
		id uuid.UUID, wait func(context.Context) (inventory.Result, error), err error)
	Resources(ctx context.Context, f inventory.Filter, token string, limit int) (inventory.Page, error)
	Files(ctx context.Context, daemon uuid.UUID, resourceID, revision string, from int64, limit int, keep func(*pb.FileEntry) bool) (inventory.FilePage, error)
	Storage(ctx context.Context, daemon uuid.UUID) ([]inventory.Storage, error)
	StorageHistory(ctx context.Context, daemon uuid.UUID, days int) ([]inventory.StorageDay, error)
	Views(ctx context.Context, daemon uuid.UUID) ([]inventory.View, error)
}

// ArchiveRoutes keeps routes; *ways.Routes is one.
type ArchiveRoutes interface {
	Create(ctx context.Context, n ways.New) (uuid.UUID, error)
	Ensure(ctx context.Context, n ways.New, needsStreams bool) (id uuid.UUID, created bool, err error)
	List(ctx context.Context, removed bool) ([]ways.View, error)
	Show(ctx context.Context, name string) (ways.View, []ways.Update, error)
	Test(ctx context.Context, id uuid.UUID) error
	Set(ctx context.Context, id uuid.UUID, c ways.Change) error
	Remove(ctx context.Context, id uuid.UUID, provisioned bool) error
}

// ArchiveJobs moves jobs; *job.Engine is one. It wakes archive.JobKey on the hub of the Services.
type ArchiveJobs interface {
	Start(ctx context.Context, previewID uuid.UUID, o job.StartOptions, by job.By) (uuid.UUID, error)
	Cancel(ctx context.Context, id uuid.UUID, reason string, by job.By) error
	Restore(ctx context.Context, id uuid.UUID, reason string, by job.By) error
	UndoRefresh(ctx context.Context, id uuid.UUID, reason string, by job.By) (uuid.UUID, error)
	Retry(ctx context.Context, id uuid.UUID, attempts int, by job.By) error
	Resolve(ctx context.Context, id uuid.UUID, d job.Decision, reason string, by job.By) error

	List(ctx context.Context, f job.Filter, cursor string, limit int) (job.Page, error)
	Show(ctx context.Context, id uuid.UUID) (job.Detail, error)
	Timeline(ctx context.Context, id uuid.UUID, cursor string, limit int) (entries []job.Entry, next string, err error)
	Watch(ctx context.Context, id uuid.UUID, cursor string) (*job.Watch, error)
}

// ArchivePreviews makes and keeps previews of jobs; *preflight.Preflight is one.
type ArchivePreviews interface {
	PreviewFiles(ctx context.Context, req job.Request, patterns []string, by string) (uuid.UUID, error)
	Wait(ctx context.Context, id uuid.UUID) (preflight.Preview, error)
	Show(ctx context.Context, id uuid.UUID) (preflight.Preview, error)
	Files(ctx context.Context, id uuid.UUID, after int64, limit int, changes ...preflight.Change) ([]preflight.PlannedFile, error)
}

// Archive are the services of the archive plane; all nil where the plane is turned off.
type Archive struct {
	Daemons   ArchiveDaemons
	Commands  *command.Queue
	Inventory ArchiveInventory
	Copies    *copies.Service
	Routes    ArchiveRoutes
	Jobs      ArchiveJobs
	Previews  ArchivePreviews
	Batches   *batch.Queue
	Policies  *policy.Service
	Backups   *backups.Service
	Token     secret.Text // of daemons

	Invitations *invite.Service
	JoinLink    func(address string) (archivejoin.Link, error) // without name and code
}

func (a *API) archiveEnabled() error {
	if a.Archive.Daemons == nil {
		return fault.New(fault.NotFound, "the archive plane is turned off (archive.enabled)")
	}
	return nil
}

// pageLimit applies the server's page sizes to a requested one, which may be 0.
func (a *API) pageLimit(limit int64) int {
	return int(min(cmp.Or(limit, int64(a.opts.DefaultPage)), int64(a.opts.MaxPage)))
}

// by is who decides, for the audit log.
func by(c *call) job.By {
	return job.By{Principal: c.who.ID, SourceIP: c.who.SourceIP, UserAgent: c.who.UserAgent}
}
