package api

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/refusal"
	"signalbox/transport/api/shape"
)

// storagePatience is how long one request of a setup waits for a daemon's roots.
const storagePatience = 10 * time.Second

// errDestinationRefuses usually means that its disk is not mounted.
var errDestinationRefuses = errors.New("the destination has not created the root")

func folderRoutes() []route {
	return archiveSection("Folders").of(
		route{at: "GET /archive/folders", id: "listFolders", op: noInput[[]shape.Folder]((*API).listFolders),
			about: "List the directories that are backed up, with their states, based on the daemons' last reports."},
		route{at: "GET /archive/folders/copies", id: "listFolderCopies", op: withQuery[shape.FolderCopiesQuery, []shape.Directory]((*API).listFolderCopies),
			about: "Ask a destination which directories it has backups of, also those that the server does not know."},
		route{at: "POST /archive/folders/check", id: "checkFolders", op: withBody[shape.FolderCheck, []shape.Folder]((*API).checkFolders),
			bodyOptional: true, about: "Back the directories up now, wait up to 20 seconds for that, and list them."},
		route{at: "POST /archive/folders", id: "addFolder", op: withBody[deferred[shape.NewFolder], shape.FolderSetup]((*API).addFolder),
			bodyOptional: true,
			about: "Set up the backup of a directory as far as possible; repeat the request until `stage` is `done`. Each daemon that it waits " +
				"for joins with an invitation of its name. The result is an enabled policy. 409 if the two share a disk, or overlap another backup."},
	)
}

func showFolder(s *backups.Status) shape.Folder {
	d := s.Policy.Directories
	f := shape.Folder{ID: s.Policy.ID.String(), Policy: s.Policy.Name, From: shape.Directory(d.From), To: shape.Directory(d.To),
		State: string(s.State), AsOf: instant(s.AsOf), Running: s.Running, Reason: s.Reason, Next: optional.Of(s.Next), Restore: optional.Of(s.Restore),
		Held: s.Held != nil, Advice: texts(s.Advice), Bytes: uint64(s.Newest.Bytes), LastSnapshotAt: instant(s.Newest.At)}
	if h := s.History; h != nil {
		f.HistoryBytes, f.Retention = &h.Bytes, &h.Retention
	}
	return f
}

func (a *API) listFolders(c *call) ([]shape.Folder, error) {
	list, err := a.Archive.Backups.Statuses(c.Context())
	list = slices.DeleteFunc(list, func(s backups.Status) bool { return s.Policy.Directories == nil })
	slices.SortFunc(list, func(a, b backups.Status) int { return cmp.Compare(a.Policy.No, b.Policy.No) })
	return each(list, showFolder), err
}

func (a *API) listFolderCopies(c *call, q shape.FolderCopiesQuery) ([]shape.Directory, error) {
	list, err := a.Archive.Backups.CopiesAt(c.Context(), q.Daemon.ID())
	return each(list, func(c *backups.Copy) shape.Directory { return shape.Directory(c.Of) }), err
}

func (a *API) checkFolders(c *call, in shape.FolderCheck) ([]shape.Folder, error) {
	ids := shape.IDs(in.IDs)
	if err := a.Archive.Backups.Check(c.Context(), func(b *backups.Backup) bool {
		return b.Policy.Directories != nil && (len(ids) == 0 || slices.Contains(ids, b.Policy.ID))
	}); err != nil {
		return nil, err
	}
	return a.listFolders(c)
}

func bindDirectory(field string, in shape.Directory, checks *checks) archive.Directory {
	d, err := archive.NewDirectory(in.Machine, in.Path)
	switch {
	case err == nil:
	case d.Machine == "":
		field += ".machine"
	default:
		field += ".path"
	}
	if err != nil && !hasProblemAt(checks, field) {
		checks.Bad(field, "%s", err)
	}
	return d
}

func (a *API) addFolder(c *call, body deferred[shape.NewFolder]) (out shape.FolderSetup, err error) {
	in, checks := body.decode()
	b := backups.Directories{From: bindDirectory("from", in.From, checks), To: bindDirectory("to", in.To, checks), SeparateDisks: in.SeparateDisks}
	if err := checks.err(); err != nil {
		return out, err
	}
	maxAway := time.Duration(min(optional.Value(in.MaxAwaySeconds), math.MaxInt64/int64(time.Second))) * time.Second
	if err := cmp.Or(policy.CheckMaxAway(maxAway), a.Archive.Policies.CheckBackup(c.Context(), b)); err != nil {
		return out, err
	}
	if _, err := folder.ParseIgnore(in.Ignore); err != nil {
		return out, fault.Field("ignore", "%v", err)
	}
	n := policy.NewBackup{Ignore: in.Ignore, Recovering: in.Recovering}
	if in.MaxAwaySeconds == nil {
		return a.setUpFolder(c, b, n, nil)
	}
	return a.setUpFolderWithMaxAway(c, b, n, maxAway)
}

// setUpFolderWithMaxAway changes an existing backup first, because its destination is most likely away just now.
func (a *API) setUpFolderWithMaxAway(c *call, b backups.Directories, n policy.NewBackup, maxAway time.Duration) (out shape.FolderSetup, err error) {
	ctx := a.auditedPolicy(c, "update", map[string]any{"to": b.To.String(), "max_away_seconds": int64(maxAway / time.Second)})
	existing, err := a.Archive.Policies.FindBackup(ctx, b)
	if err == nil && existing != nil {
		err = a.Archive.Policies.SetMaxAway(ctx, b.To, maxAway)
	}
	if err == nil {
		out, err = a.setUpFolder(c, b, n, existing)
	}
	switch {
	case err != nil:
	case existing != nil:
		out.ID = new(existing.ID.String())
	case out.Stage == shape.SetupDone:
		err = a.Archive.Policies.SetMaxAway(ctx, b.To, maxAway)
	}
	return out, err
}

// setUpFolder does without the destination's disk if changed, which may be nil, is the backup between the present daemons.
func (a *API) setUpFolder(c *call, b backups.Directories, n policy.NewBackup, changed *policy.Policy) (out shape.FolderSetup, err error) {
	daemons, err := a.Archive.Daemons.Daemons(c.Context())
	if err != nil {
		return out, err
	}
	out = shape.FolderSetup{Stage: shape.SetupWaiting, Waiting: []shape.AwaitedDaemon{}}
	source, target := daemonOf(daemons, b.From, false, &out), daemonOf(daemons, b.To, true, &out)
	if len(out.Waiting) > 0 {
		return out, nil
	}
	out.Stage = shape.SetupPreparing
	root, err := a.Archive.Backups.RootAt(c.Context(), b, source.ID, target.ID)
	if errors.Is(err, backups.ErrNotConnected) { // it connects anew when its disk is back, or has a new root
		return out, nil
	} else if err != nil {
		return out, fault.Wrap(fault.Conflict, err, "%s cannot take the backup: %s", b.To, fault.Message(err))
	}
	on := policy.Place{Daemon: target.ID, Root: root}
	ready, err := a.prepareRoots(c.Context(), b, source, target, root)
	if errors.Is(err, errDestinationRefuses) && changed != nil && changed.Rule.Source == source.ID && changed.Rule.On[0].Daemon == target.ID {
		out.Stage = shape.SetupDone
		return out, nil
	}
	if err != nil || !ready {
		return out, err
	}
	same, reported, err := a.Archive.Policies.BackupDisks(c.Context(), &b, source.ID, on)
	switch {
	case err != nil || !reported:
		return out, err
	case same == copies.Yes:
		return out, fault.New(fault.Conflict, "%s and %s are on the same disk, so both would be lost with it; choose a destination on another disk", b.From, b.To)
	case same == copies.Unknown:
		out.Stage = shape.SetupDisks
		return out, nil
	}
	machine := func(d *registry.Daemon) *batch.Machine { return &batch.Machine{No: d.No, ID: d.ID, Name: d.Name} }
	if _, _, err := a.ensureRoute(c, machine(source), machine(target)); err != nil {
		return out, err
	}
	ctx := a.auditedPolicy(c, "create", map[string]any{"from": b.From.String(), "to": b.To.String(), "separate_disks": b.SeparateDisks})
	id, err := a.Archive.Policies.SaveBackup(ctx, b, source.ID, on, n, c.who.ID)
	out.Stage, out.ID = shape.SetupDone, new(id.String())
	return out, err
}

// daemonOf finds the daemon of a directory, or has the setup wait for it.
func daemonOf(daemons []registry.Daemon, dir archive.Directory, destination bool, setup *shape.FolderSetup) *registry.Daemon {
	awaited := shape.AwaitedDaemon{Name: dir.DaemonName(), Directory: shape.Directory(dir), Destination: destination}
	for i := range daemons {
		d := &daemons[i]
		awaited.MachineJoined = awaited.MachineJoined || d.Attached && archive.MachineOf(d.Name) == dir.Machine
		if d.Name == awaited.Name && d.Attached {
			return d
		}
		if d.Name == awaited.Name {
			awaited.ID = new(d.ID.String())
			awaited.WrongToken = d.Refusal.Cause == refusal.CauseToken
		}
	}
	setup.Waiting = append(setup.Waiting, awaited)
	return nil
}

// prepareRoots has the destination create the backup's root, and reports whether both daemons list that root.
func (a *API) prepareRoots(ctx context.Context, b backups.Directories, source, target *registry.Daemon, copyRoot string) (ready bool, err error) {
	root := b.From.RootID()
	if !slices.Contains(target.Capabilities, archive.CapDestination) {
		return false, fault.New(fault.Conflict, "daemon %s has no destination in its configuration", target.Name)
	}
	entry, responded, err := a.askForRoot(ctx, source, root, nil)
	switch {
	case err != nil || !responded:
		return false, err
	case entry == nil:
		return false, fault.New(fault.Conflict, "daemon %s has no content root %s in its configuration", source.Name, root)
	case entry.GetError() != nil:
		return false, fault.New(fault.Conflict, "%s cannot be read: %s", b.From, entry.GetError().GetMessage())
	}
	entry, responded, err = a.askForRoot(ctx, target, copyRoot, b.RootRequest(copyRoot))
	if refusal, ok := errors.AsType[*inventory.QueryError](err); ok {
		return false, fault.Wrap(fault.Conflict, errDestinationRefuses, "%s cannot take the backup: %s", b.To, refusal.Detail.GetMessage())
	}
	return responded && entry != nil && entry.GetError() == nil, err
}

// askForRoot renews what is known of a daemon's roots, and returns one of them. A daemon that has created a root connects anew, so a
// missing response is no error.
func (a *API) askForRoot(ctx context.Context, d *registry.Daemon, root string, create *pb.RootRequest) (_ *pb.StorageEntry, responded bool, err error) {
	patient, cancel := context.WithTimeout(ctx, storagePatience)
	defer cancel()
	q := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, CreateRoot: create}
	_, wait, err := a.Archive.Inventory.Query(patient, d.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
	if err == nil {
		_, err = wait(patient)
	}
	if refusal, ok := errors.AsType[*inventory.QueryError](err); ok && refusal.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_WRITE_ERROR {
		return nil, true, err
	}
	if err != nil {
		return nil, false, ctx.Err()
	}
	list, err := a.Archive.Inventory.Storage(ctx, d.ID)
	for _, s := range list {
		if s.Entry.GetRootId() == root {
			return s.Entry, true, nil
		}
	}
	return nil, true, err
}
