package plain

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
)

// captureAfter is how long a file other than a database must keep changing to be captured. Until then it may be a download.
const captureAfter = 10 * time.Minute

// unit is a file that is copied in one state or not at all, with its companions if it is a SQLite database.
type unit struct {
	path     string
	database bool
	busy     bool   // a part keeps changing, or the database is open
	skipped  extras // of a part that is not carried
}

// entry finds a regular file, carried or not.
func (s *snapshot) entry(path string) *diskFile {
	f := cmp.Or(findPath(s.files, path), findPath(s.others, path))
	if f == nil || !f.stat.Mode.IsRegular() {
		return nil
	}
	return f
}

// units finds the files that keep changing and the databases that have companions, sorted by path.
func (s *snapshot) units() (list []unit) {
	candidates := map[string]bool{}
	for f := range s.entries() {
		if database, ok := folder.DatabaseOf(f.path); ok {
			candidates[database] = true
		}
		if f.extra().busy {
			candidates[f.path] = true
		}
	}
	if s.entry(s.res.name) != nil { // the companions of a file at the top of a root are other resources
		if _, err := s.root.Lstat(s.res.top() + folder.WAL); err == nil {
			candidates[s.res.name] = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(candidates)) {
		if !candidates[path] {
			continue
		}
		name := s.res.onDisk(path)
		u := unit{path: path, database: capture.IsDatabase(s.root, name)}
		for _, part := range u.parts() {
			delete(candidates, part)
			f := s.entry(part)
			if f != nil && f.kind == archivepb.FileKind_FILE_KIND_UNCARRIED {
				u.skipped = cmp.Or(u.skipped, f.extra())
			}
		}
		u.busy = u.skipped.busy || u.database && s.root.InUse(name)
		if u.busy || u.database && u.skipped.reason != "" {
			list = append(list, u)
		}
	}
	return list
}

// isPartOfDatabase reports a companion at the top of a root that is no resource of its own. The capture of an open database has what
// its companions hold, and SQLite rebuilds the shared memory.
func isPartOfDatabase(root *beneath.Root, name string) bool {
	database, isCompanion := folder.DatabaseOf(name)
	return isCompanion && capture.IsDatabase(root, database) && (name == database+folder.SHM || root.InUse(database))
}

// busyNote is that of the first file that is left out as busy; "" if none is.
func (s *snapshot) busyNote() string {
	for _, f := range s.others {
		if f.extra().busy {
			return archive.Clip(f.rare.reason, 512)
		}
	}
	return ""
}

func (u unit) parts() []string {
	if !u.database {
		return []string{u.path}
	}
	return []string{u.path, u.path + folder.WAL, u.path + folder.Journal, u.path + folder.SHM}
}

// serveBusy puts captures in the place of a folder's busy files. A unit without one is carried whole or not at all.
func (b *Backend) serveBusy(ctx context.Context, s *snapshot) error {
	if !s.res.asOf.IsZero() {
		return nil
	}
	units := s.units()
	b.captures.mu.Lock()
	defer b.captures.mu.Unlock()
	before, kept := b.captures.of[s.res.id], map[string]*captured{}
	for path := range s.old { // from an earlier call for this snapshot
		kept[path] = cmp.Or(before[path], &captured{})
	}
	now, room := b.o.Clock.Now(), int64(maxFolderBytes)
	changes := map[string]*diskFile{}
	for _, u := range units {
		live := s.entry(u.path)
		write := b.unrest.lastWrite(s.res.id, u.path)
		switch {
		case kept[u.path] != nil:
		case live == nil && s.entry(s.res.name) != nil: // a companion at the top of a root; hiding it would leave an empty resource
		case live == nil:
			u.hide(changes)
		case !u.busy, !u.database && !write.mapped && now.Sub(write.since) < captureAfter:
			u.withoutCapture(s, changes, nil)
		case len(kept) >= maxFolderCaptures:
			u.withoutCapture(s, changes, errManyCaptures)
		default:
			c := cmp.Or(before[u.path], &captured{})
			kept[u.path] = c
			limit := captureLimit{size: min(room, maxCaptureBytes), keepFree: b.captures.keepFree}
			stat, err := c.current(ctx, s.root, s.diskName(live), write.mapped, limit, now)
			if err != nil {
				u.withoutCapture(s, changes, err)
				continue
			}
			room = max(room-stat.Size, 0)
			u.hide(changes)
			changes[u.path] = s.standIn(live, c, stat)
		}
	}
	b.captures.of[s.res.id] = kept
	s.replace(changes)
	return ctx.Err()
}

func (u unit) hide(changes map[string]*diskFile) {
	for _, part := range u.parts() {
		changes[part] = nil
	}
}

// withoutCapture leaves out all parts if one is left out. failure may be nil.
func (u unit) withoutCapture(s *snapshot, changes map[string]*diskFile, failure error) {
	why := u.skipped
	if failure != nil && why == keepsChanging {
		why = leftAsBusy("it keeps changing, and cannot be captured: " + shown(failure.Error()))
	}
	if failure != nil && why.reason == "" && u.database && u.path == s.res.name { // its WAL is not copied with it
		why = leftAsBusy("it is open, and cannot be captured: " + shown(failure.Error()))
	}
	for _, part := range u.parts() {
		f := s.entry(part)
		if f != nil && why.reason != "" {
			changes[part] = f.uncarried(why)
		}
	}
	if u.database {
		changes[u.path+folder.SHM] = nil // shared memory, which SQLite rebuilds
	}
}

// standIn makes the entry of a capture, with the mode and owner of its file.
func (s *snapshot) standIn(live *diskFile, c *captured, stat beneath.Stat) *diskFile {
	if s.old == nil {
		s.old = map[string]oldVersion{}
	}
	s.old[live.path] = oldVersion{name: c.name}
	stat.Mode, stat.UnixMode = live.stat.Mode, live.stat.UnixMode
	stat.UID, stat.GID = live.stat.UID, live.stat.GID
	return &diskFile{path: live.path, kind: archivepb.FileKind_FILE_KIND_REGULAR, logical: stat.Size, completed: stat.Size, stat: stat,
		digest: c.digest, selected: true, there: true, known: true, rare: &extras{reason: folder.NoteCaptured}}
}

// replace exchanges regular files by path; nil removes one.
func (s *snapshot) replace(changes map[string]*diskFile) {
	if len(changes) == 0 {
		return
	}
	replaced := func(f *diskFile) bool {
		_, ok := changes[f.path]
		return ok && f.stat.Mode.IsRegular()
	}
	s.files = slices.DeleteFunc(s.files, replaced)
	s.others = slices.DeleteFunc(s.others, replaced)
	for _, f := range changes {
		switch {
		case f == nil:
		case f.kind == archivepb.FileKind_FILE_KIND_REGULAR:
			s.files = append(s.files, f)
		default:
			s.others = append(s.others, f)
		}
	}
	s.files, s.others = byPath(s.files), byPath(s.others)
	s.groupLinks()
}
