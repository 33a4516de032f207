package backups

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// held is a backup at a destination, and a path in it.
type held struct {
	place
	source *pb.BackupSource
	path   string
	backup *Backup // that a policy runs into it; nil if none does
}

// fullPath names a path in it so that it fits no other directory.
func (h held) fullPath(below string) string {
	if h.source.GetDaemon() == "" {
		return h.daemon.Name + ":" + path.Join(h.root, below)
	}
	return archive.OwnersPath(h.source.GetDaemon(), h.source.GetDirectory(), path.Join(h.source.GetRootId(), below))
}

// catalog is the backups that the destinations have, whether or not a policy knows them.
type catalog struct {
	machines map[int64]*batch.Machine
	backups  []*Backup
	stored   []held
	// absent has the backups of policies whose destinations have not responded, and failures why each daemon has not.
	absent   []held
	failures map[int64]error
}

// catalogPatience is for a daemon whose disk hangs. The others are asked meanwhile.
const catalogPatience = migrationPatience + 10*time.Second

// loadCatalog asks one daemon, or with uuid.Nil all that can hold backups.
func (s *Service) loadCatalog(ctx context.Context, only uuid.UUID) (c *catalog, err error) {
	c = &catalog{failures: map[int64]error{}}
	var holders []*batch.Machine
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if c.machines, err = batch.Machines(tx); err != nil {
			return err
		}
		for _, no := range slices.Sorted(maps.Keys(c.machines)) {
			can, err := registry.DaemonCapabilities(tx, no)
			if err != nil {
				return err
			}
			if m := c.machines[no]; slices.Contains(can, archive.CapFolders) && (only == uuid.Nil || only == m.ID) {
				holders = append(holders, m)
			}
		}
		c.backups, err = s.Load(tx)
		return err
	}); err != nil {
		return nil, err
	}
	patient, cancel := context.WithTimeout(ctx, catalogPatience)
	defer cancel()
	lists, errs := make([][]*pb.StoredBackup, len(holders)), make([]error, len(holders))
	var group sync.WaitGroup
	for i, m := range holders {
		if errs[i] = errAway(m); s.isReady(m) {
			group.Go(func() { lists[i], errs[i] = s.storedAt(patient, m, "", false) })
		}
	}
	group.Wait()
	for i, m := range holders {
		c.add(m, lists[i], errs[i])
	}
	return c, ctx.Err()
}

func errAway(m *batch.Machine) error {
	if m.Away.Disk {
		return fault.New(fault.Unavailable, "the disk of %s is not mounted", m.Name)
	}
	return errNotConnected(m)
}

func (c *catalog) add(m *batch.Machine, list []*pb.StoredBackup, err error) {
	if err != nil {
		c.failures[m.No] = err
	}
	known := slices.DeleteFunc(slices.Clone(c.backups), func(b *Backup) bool { return b.To.No != m.No })
	for _, stored := range list {
		h := held{place: place{m, stored.GetRootId(), stored.GetName()}, source: stored.GetSource()}
		isIt := func(b *Backup) bool { return b.TargetRoot == h.root && b.Name != nil && *b.Name == h.name }
		if i := slices.IndexFunc(known, isIt); i >= 0 {
			h.backup = known[i]
			if d := h.backup.Policy.Directories; d != nil && h.source.GetRootId() != d.From.RootID() { // it has moved since the last run
				h.source = d.source()
			}
		}
		c.stored, known = append(c.stored, h), slices.DeleteFunc(known, isIt)
	}
	for _, b := range known {
		source := &pb.BackupSource{Daemon: b.From.Name, RootId: b.SourceRoot}
		if d := b.Policy.Directories; d != nil {
			source = d.source()
		}
		if err != nil && !b.Replicates {
			c.absent = append(c.absent, held{place: place{daemon: m, root: b.TargetRoot}, source: source, backup: b})
		}
	}
}

// matching returns those of some backups that a typed path can mean, each with the path inside it. One that names a root or a
// directory goes before one that only begins with the name of a folder.
func matching(all []held, typed string) (found []held, err error) {
	rest := typed
	if owner, after, hasColon := strings.Cut(typed, ":"); hasColon && !strings.Contains(owner, "/") {
		if owned := slices.DeleteFunc(slices.Clone(all), func(h held) bool { return !h.isOf(owner) }); len(owned) > 0 || after == "" || path.IsAbs(after) {
			all, rest = owned, after
		}
	}
	if rest = path.Clean(rest); pathrule.CheckSpelled(strings.TrimPrefix(rest, "/")) != nil { // it may be typed as raw bytes
		rest = pathrule.Spell(rest)
	}
	first, below, _ := strings.Cut(rest, "/")
	for _, h := range all {
		dir := h.source.GetDirectory()
		switch {
		case rest == "." || path.IsAbs(rest) && dir != "" && strings.HasPrefix(dir+"/", strings.TrimSuffix(rest, "/")+"/"):
		case path.IsAbs(rest) && dir != "" && strings.HasPrefix(rest, dir+"/"):
			h.path = rest[len(dir)+1:]
		case first == cmp.Or(h.source.GetRootId(), h.root):
			h.path = below
		default:
			continue
		}
		found = append(found, h)
	}
	if exact := slices.IndexFunc(found, func(h held) bool { return h.source.GetDirectory() == rest }); exact >= 0 {
		whole := found[exact] // the backups of directories inside it were removed to make way for it
		found = slices.DeleteFunc(found, func(h held) bool { return h.isInside(whole) })
	}
	if len(found) == 0 && !path.IsAbs(rest) {
		for _, h := range all {
			h.path = rest
			found = append(found, h)
		}
	}
	for _, h := range found {
		if h.path != "" && pathrule.CheckSpelled(h.path) != nil {
			return nil, fault.Field("path", "must lie inside a directory that is backed up, and outside its %s", pathrule.ControlDir)
		}
	}
	return found, nil
}

// isInside reports a backup of a directory that lies in another's.
func (h held) isInside(other held) bool {
	outer := other.source.GetDirectory()
	return outer != "" && strings.HasPrefix(h.source.GetDirectory(), outer+"/") &&
		archive.MachineOf(h.source.GetDaemon()) == archive.MachineOf(other.source.GetDaemon())
}

// isOf reports whether a name is that of the source's daemon, or of its machine.
func (h held) isOf(owner string) bool {
	daemon := cmp.Or(h.source.GetDaemon(), h.daemon.Name)
	d, isDirectory := archive.BackedUpDirectory(daemon, h.source.GetRootId(), h.source.GetDirectory())
	return owner == daemon || isDirectory && archive.MachineName(owner) == d.Machine
}

// found is what the destinations have said about a path.
type found struct {
	catalog   *catalog
	responses []response
	// unasked says why some backups that may have it were not asked.
	unasked []string
	// replaced are the responses that byDirectory has passed over.
	replaced []response
}

type response struct {
	held
	*pb.BackupResponse
}

// ask sends a query to every backup that a typed path can mean, at one destination or with uuid.Nil at all. It fails with NotFound or
// Unavailable if none has it.
func (s *Service) ask(ctx context.Context, holder uuid.UUID, typed string, topic pb.BackupTopic, asOf time.Time) (f found, err error) {
	c, err := s.loadCatalog(ctx, holder)
	if err != nil {
		return f, err
	}
	f.catalog = c
	if strings.TrimSpace(typed) == "" {
		return f, fault.Field("path", "is required")
	}
	candidates, err := matching(slices.Concat(c.stored, c.absent), typed)
	if err != nil {
		return f, err
	}
	var atThatTime *pb.ErrorDetail
	for _, h := range candidates {
		query := &pb.BackupQuery{Topic: topic, Path: h.path}
		if !asOf.IsZero() {
			query.AsOf = timestamppb.New(asOf)
		}
		var r *pb.BackupResponse
		if err = c.failures[h.daemon.No]; !slices.ContainsFunc(c.absent, func(a held) bool { return a.backup == h.backup }) {
			r, err = s.query(ctx, h.place, query)
		}
		_, isOfTime := detailOf(err).GetDetails()[archive.DetailOldest]
		switch {
		case err == nil:
			f.responses = append(f.responses, response{h, r})
		case ctx.Err() != nil:
			return f, ctx.Err()
		case isOfTime:
			atThatTime = detailOf(err)
		case !fault.Is(err, fault.NotFound):
			f.note(err)
		}
	}
	if len(f.responses) > 0 {
		return f, nil
	}
	if len(candidates) == 0 { // a daemon that no policy names may have it
		for _, no := range slices.Sorted(maps.Keys(c.failures)) {
			if s.isReady(c.machines[no]) {
				f.note(c.failures[no])
			}
		}
	}
	return f, c.explain(typed, atThatTime, f.unasked, len(candidates) > 0 && path.IsAbs(typed))
}

// byDirectory groups the responses about a path by its full name, and returns the names in order.
func (f *found) byDirectory() (names []string, copies map[string][]response) {
	copies = map[string][]response{}
	all := slices.DeleteFunc(slices.Clone(f.responses), func(r response) bool { return len(r.GetSnapshots()) == 0 })
	for _, r := range all {
		// Backups cannot overlap, so the backup of an enclosing directory has taken over from this one.
		isReplaced := slices.ContainsFunc(all, func(outer response) bool { return r.isInside(outer.held) && byTime(outer, r) > 0 })
		if name := r.fullPath(r.GetPath()); !isReplaced {
			copies[name] = append(copies[name], r)
		} else {
			f.replaced = append(f.replaced, r)
		}
	}
	return slices.Sorted(maps.Keys(copies)), copies
}

func errSeveral(typed string, names []string) error {
	return fault.New(fault.Conflict, "%q fits several directories; name one of %s", archive.Clip(typed, 300), strings.Join(names, ", ")).At("path")
}

func (f *found) note(err error) {
	if why := fault.Message(err); !slices.Contains(f.unasked, why) {
		f.unasked = append(f.unasked, why)
	}
}

// directoriesShown is how many an error names.
const directoriesShown = 10

// explain says why no backup has a path.
func (c *catalog) explain(typed string, atThatTime *pb.ErrorDetail, unasked []string, isBackedUp bool) error {
	name := archive.Clip(typed, 300)
	switch {
	case atThatTime != nil:
		return errNotThen(typed, atThatTime)
	case len(unasked) > 0:
		return fault.New(fault.Unavailable, "no backup that can be reached has %q: %s", name, strings.Join(unasked, "; "))
	case isBackedUp:
		return fault.New(fault.NotFound, "no snapshot has %q; it may be new, misspelled or ignored", name).At("path")
	}
	var directories []string
	for _, h := range slices.Concat(c.stored, c.absent) {
		directories = append(directories, h.fullPath(""))
	}
	slices.Sort(directories)
	if directories = slices.Compact(directories); len(directories) > directoriesShown {
		directories = append(directories[:directoriesShown], "and more")
	}
	var hints []string
	if len(directories) > 0 {
		hints = append(hints, "; there are backups of "+strings.Join(directories, ", "))
	}
	for _, no := range slices.Sorted(maps.Keys(c.failures)) {
		hints = append(hints, "; "+fault.Message(c.failures[no]))
	}
	return fault.New(fault.NotFound, "no known backup has %q%s", name, strings.Join(hints[:min(len(hints), directoriesShown)], "")).At("path")
}

// errNotThen explains a detail that has archive.DetailOldest.
func errNotThen(typed string, detail *pb.ErrorDetail) error {
	name := archive.Clip(typed, 300)
	if oldest, _ := time.Parse(time.RFC3339Nano, detail.GetDetails()[archive.DetailOldest]); !oldest.IsZero() {
		return fault.New(fault.Conflict, "there is no backup of %q from that time; the oldest is of %s", name, Moment(oldest)).At("as_of")
	}
	return fault.New(fault.Conflict, "%q did not exist at that time; `signalbox snapshots versions PATH` shows its versions", name).At("as_of")
}
