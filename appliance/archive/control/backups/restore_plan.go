package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Request is what a user wants back.
type Request struct {
	Path     string
	AsOf     time.Time // zero: the last backup
	From, To uuid.UUID // may be uuid.Nil
	Root     string    // at To; may be empty
	Beside   bool
	Delete   bool
	AddOnly  bool
	// Start and Approve are as in Plan.
	Start, Approve bool
}

// Plan chooses a snapshot of each directory that a path means, and where its files go. It stores nothing.
func (s *Service) Plan(ctx context.Context, q Request) (*Restore, error) {
	f, err := s.ask(ctx, q.From, q.Path, pb.BackupTopic_BACKUP_TOPIC_PATH, q.AsOf)
	if err != nil {
		return nil, err
	}
	names, byDirectory := f.byDirectory()
	r := &Restore{ID: uuid.New(), Plan: Plan{Path: q.Path, Delete: q.Delete, AddOnly: q.AddOnly, IsBeside: q.Beside, Start: q.Start, Approve: q.Approve}}
	for _, why := range f.unasked {
		r.Warnings = append(r.Warnings, "a backup that may be newer is left out: "+why)
	}
	for _, name := range names {
		copies := byDirectory[name]
		if len(names) > 1 && copies[0].path != "" {
			return nil, errSeveral(q.Path, names)
		}
		from, err := choose(name, copies, !q.AsOf.IsZero())
		if err != nil {
			return nil, err
		}
		part, err := s.partOf(ctx, f.catalog, from, q)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(r.Parts, func(other *Part) bool { return other.To == part.To && other.Root == part.Root }) {
			return nil, fault.New(fault.Conflict, "several directories would go into %s:%s; restore them one by one: %s", part.To.Name, part.Root, strings.Join(names, ", "))
		}
		for _, other := range copies {
			if o := other.origin(); o != part.Origin {
				part.Spares = append(part.Spares, o)
			}
		}
		r.Parts = append(r.Parts, part)
		if why := from.GetWarning(); why != "" {
			r.Warnings = append(r.Warnings, "a part of the history was passed over, so there may have been a later version: "+why)
		}
		if later := slices.MaxFunc(copies, byTime); byTime(later, from) > 0 && !from.hasStateOf(later) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s has a later snapshot of %s, which may be damaged or empty; `--from %s` takes that",
				later.daemon.Name, name, human.ShellWord(later.daemon.Name)))
		}
		if b := from.backup; b != nil && !b.isCurrent() && q.AsOf.IsZero() && b.Newest.Pinned == 0 && !b.BehindSince.IsZero() {
			lacks := fmt.Sprintf("the backup of %s lacks changes that were found since %s", b.Source(), Moment(b.BehindSince))
			if p := b.Problems[noRoom]; p.Count > 0 {
				lacks += fmt.Sprintf(": it had no space for %s, which `signalbox snapshots search PATH NAME` may find at another destination", p)
			}
			r.Warnings = append(r.Warnings, lacks)
		}
	}
	return r, nil
}

// choose takes the best copy. While a large change waits for approval, only the user knows which side of it they want.
func choose(name string, copies []response, isEarlier bool) (response, error) {
	for _, r := range copies {
		if both := r.GetSnapshots(); len(both) > 1 {
			before, after := snapshotOf(both[0]), snapshotOf(both[1])
			return r, fault.New(fault.Conflict, "many files of the directory were replaced or removed, so say which state of %s you want: "+
				"--as-of %s is before that (%s), and --as-of %s is the newest (%s); `signalbox snapshots list PATH` shows any between them",
				name, Moment(before.At), human.Count(before.Files, "file"),
				Moment(after.At), human.Count(after.Files, "file")).At("as_of").With("pinned", Moment(before.At)).With("newest", Moment(after.At))
		}
	}
	return best(copies, isEarlier), nil
}

// best has the latest snapshot, but one with known damage or without files only if there is no other. Of two that were sent the same
// state, it is the one that had room for all of it.
func best(copies []response, isEarlier bool) response {
	rank := func(r response) int {
		b := r.backup
		if r.GetSnapshots()[0].GetFiles() == 0 || b != nil && (b.Problems[damaged].Count > 0 || isEarlier && b.lostVersions().Count > 0) {
			return 0
		}
		if !isEarlier && slices.ContainsFunc(copies, func(other response) bool { return other.hasStateOf(r) }) {
			return 1
		}
		return 2
	}
	return slices.MaxFunc(copies, func(a, b response) int { return cmp.Or(rank(a)-rank(b), byTime(a, b)) })
}

// hasStateOf reports that a backup has all of the state of which another has only a part.
func (r response) hasStateOf(other response) bool {
	a, b := r.backup, other.backup
	return a != nil && b != nil && a.isCurrent() && !b.isCurrent() && a.Taken.State == b.Scanned.State
}

func byTime(a, b response) int {
	return a.GetSnapshots()[0].GetTakenAt().AsTime().Compare(b.GetSnapshots()[0].GetTakenAt().AsTime())
}

func (r response) origin() Origin {
	info, holder := r.GetSnapshots()[0], r.daemon.Name
	if r.backup != nil {
		holder = r.backup.Holder()
	}
	return Origin{Holder: holder, From: Peer{r.daemon.ID, r.daemon.Name}, FromRoot: r.root, Backup: r.name, Number: info.GetNumber(),
		TakenAt: info.GetTakenAt().AsTime(), AsOf: info.GetAsOf().AsTime(), Tree: info.GetTreeSha256()}
}

func (s *Service) partOf(ctx context.Context, c *catalog, from response, q Request) (*Part, error) {
	p := &Part{Name: from.fullPath(from.GetPath()), Path: from.GetPath(), Origin: from.origin(), Lacks: from.GetSnapshots()[0].GetUnread()}
	to, err := s.homeOf(c, from, q.To)
	if err != nil {
		return nil, err
	}
	p.To = Peer{to.ID, to.Name}
	if p.Root, err = s.rootFor(ctx, to, from.held, q.Root); err != nil {
		return nil, err
	}
	if p.Into = to.Name + ":" + p.Root; to.Name == from.source.GetDaemon() && p.Root == from.source.GetRootId() {
		p.Into = from.fullPath("")
	}
	p.Scope, err = archive.Stored(c.scopeOf(from.held))
	return p, err
}

// scopeOf is what a backup covers. For a replica, or one that no longer runs, that is taken from another backup of its directory.
func (c *catalog) scopeOf(h held) *pb.BackupScope {
	b := h.backup
	if b == nil || b.Replicates {
		i := slices.IndexFunc(c.backups, func(b *Backup) bool {
			return !b.Replicates && b.From.Name == h.source.GetDaemon() && b.SourceRoot == h.source.GetRootId()
		})
		if i < 0 {
			return &pb.BackupScope{Ignore: folder.LitterPatterns(), BesideTorrents: h.name != ""}
		}
		b = c.backups[i]
	}
	scope := b.scope(c.backups)
	for _, other := range c.backups {
		if other.writesWith(b) {
			widen(scope, other.scope(c.backups))
		}
	}
	return scope
}

// widen adds the folders of another scope to one.
func widen(scope, other *pb.BackupScope) {
	selects := func(s *pb.BackupScope) func(string) bool {
		return func(pattern string) bool {
			overlaps := func(p string) bool { return archive.Below(p, pattern) || archive.Below(pattern, p) }
			return !archive.Below(pattern, s.Excludes...) && (len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, overlaps))
		}
	}
	theirs := slices.DeleteFunc(slices.Clone(other.Excludes), selects(scope))
	scope.Excludes = append(slices.DeleteFunc(scope.Excludes, selects(other)), theirs...)
	if len(scope.Paths) == 0 || len(other.Paths) == 0 {
		scope.Paths = nil
	} else {
		scope.Paths = append(scope.Paths, other.Paths...)
	}
}

// homeOf is the daemon to restore to.
func (s *Service) homeOf(c *catalog, h response, named uuid.UUID) (*batch.Machine, error) {
	var home *batch.Machine
	for _, m := range c.machines {
		isSource := m.Name == h.source.GetDaemon() && (home == nil || s.isReady(m))
		if m.ID == named || named == uuid.Nil && isSource {
			home = m
		}
	}
	d, isDirectory := archive.BackedUpDirectory(h.source.GetDaemon(), h.source.GetRootId(), h.source.GetDirectory())
	switch {
	case home == nil && named != uuid.Nil:
		return nil, fault.New(fault.NotFound, "there is no daemon %s", named).At("to")
	case home == nil && isDirectory && h.backup == nil:
		next := "`signalbox snapshots extract " + human.ShellWord(h.fullPath(h.GetPath())) + " --as-of " + Moment(h.origin().AsOf) + " --into DIR` gets these files"
		if !slices.ContainsFunc(c.backups, func(b *Backup) bool { return b.Policy.Directories != nil && b.Policy.Directories.From.Overlaps(d) }) {
			next += ", and `" + d.RecoverCommand() + " --from DESTINATION` restores the directory and resumes its backup"
		}
		return nil, fault.New(fault.Conflict, "%s has no backup of its own any more, so nothing is restored in place; %s", d, next).At("to")
	case home == nil && isDirectory:
		return nil, fault.New(fault.Conflict, "no daemon serves %s; run `%s`, or name another daemon to restore to", d, d.RecoverCommand()).At("to")
	case home == nil:
		return nil, fault.New(fault.Conflict, "the daemon that had %s is not known; name the one to restore to", h.fullPath("")).At("to")
	case s.lineTo(home) == nil:
		return nil, errNotConnected(home)
	}
	return home, nil
}

// rootFor is the named one, or else that with the source's ID or path, or else the only one. The daemon is asked, because a user restores
// just after deleting the directory or creating it again.
func (s *Service) rootFor(ctx context.Context, to *batch.Machine, h held, named string) (string, error) {
	s.lookForDisk(ctx, to)
	if err := s.askForStorage(ctx, to, nil); err != nil {
		return "", err
	}
	roots, byPath := map[string]*pb.StorageEntry{}, ""
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		list, err := inventory.SelectStorage(tx, to.No)
		for _, e := range list {
			if e.Entry.GetRootKind() == pb.RootKind_ROOT_KIND_CONTENT {
				if roots[e.Entry.GetRootId()] = e.Entry; e.Entry.GetPath() == h.source.GetDirectory() {
					byPath = e.Entry.GetRootId()
				}
			}
		}
		return err
	}); err != nil {
		return "", err
	}
	id, ids := cmp.Or(named, h.source.GetRootId(), h.root), slices.Sorted(maps.Keys(roots))
	switch {
	case roots[id] != nil:
	case named == "" && byPath != "":
		id = byPath
	case named == "" && len(ids) == 1:
		id = ids[0]
	default:
		return "", fault.Field("root", "must name one of the content roots of %s: %s", to.Name, strings.Join(ids, ", "))
	}
	if d, isDirectory := archive.BackedUpDirectory(to.Name, id, roots[id].GetPath()); isDirectory && roots[id].GetError() != nil {
		return "", fault.New(fault.Conflict, "%s is missing or was replaced; if its disk is not mounted, mount it; %s", d, d.IfDeleted())
	}
	return id, nil
}
