package plain

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/human"
)

// newLink is where a hard link is made before it takes the place of an equal file. What a crash leaves there is a spare name.
const newLink = controlDir + "/link.new"

// linker makes the links of one request.
type linker struct {
	root       *beneath.Root
	cache      hashcache.Cache
	publishing *archivepb.Publishing
	changed    map[string]bool // directories
}

// MakeLinks implements backend.Versioner. It passes over names that are missing or differ by now, and goes on after a failure.
func (b *Backend) MakeLinks(ctx context.Context, q *archivepb.LinkRequest, p *archivepb.Publishing) error {
	if err := checkRestoredDir(q.GetDir()); err != nil {
		return err
	}
	i, err := b.verifiedRoot(q.GetRootId())
	if err != nil {
		return err
	}
	b.change.Lock()
	defer b.change.Unlock()
	l := linker{root: b.o.Roots[i].Dir, cache: b.o.Cache, publishing: p, changed: map[string]bool{}}
	var failures []error
	standIns := map[string]string{} // for the first names that were not restored
	for _, link := range q.GetLinks() {
		name, first := join(q.GetDir(), link.GetPath()), join(q.GetDir(), link.GetSameAs())
		var err error
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case link.GetLinkText() != "":
			err = l.symlink(name, link)
		case l.exists(first):
			err = l.hardlink(ctx, name, first)
		case standIns[first] != "":
			err = l.hardlink(ctx, name, standIns[first])
		case l.exists(name):
			standIns[first] = name
		}
		if err != nil && !beneath.IsNotFound(err) && !beneath.IsUnsupported(err) {
			failures = append(failures, fmt.Errorf("%s: %w", shown(name), err))
		}
	}
	for dir := range l.changed {
		if _, err := l.root.SyncDir(dir); err != nil {
			return err
		}
	}
	if len(failures) > 0 {
		return backend.Fail("WRITE_ERROR", "%s could not be made, such as %v", human.Count(len(failures), "link"), failures[0])
	}
	return nil
}

func (l *linker) exists(name string) bool {
	_, err := l.root.Lstat(name)
	return err == nil
}

// symlink replaces nothing.
func (l *linker) symlink(name string, link *archivepb.RootLink) error {
	if l.exists(name) {
		return nil
	}
	if err := l.root.Symlink(link.GetLinkText(), name); err != nil {
		return err
	}
	l.changed[parentOf(name)] = true
	uid, gid := -1, -1
	if l.publishing.GetSetsOwner() {
		uid = int(link.GetOwnership().GetUid())
	}
	if !l.publishing.GetFixedGroup() {
		gid = int(link.GetOwnership().GetGid())
	}
	if err := l.root.Chown(name, uid, gid); err != nil && !beneath.CannotKeep(err) {
		return err
	}
	if err := l.root.SetTime(name, link.GetMtime().AsTime()); !beneath.CannotKeep(err) {
		return err
	}
	return nil
}

// hardlink makes name one more name of first, if the two are equal in all but their inode.
func (l *linker) hardlink(ctx context.Context, name, first string) error {
	kept, err := l.root.Lstat(first)
	if err != nil {
		return err
	}
	spare, err := l.root.Lstat(name)
	if err != nil || kept.Linked(spare) || !lookAlike(kept, spare) {
		return err
	}
	ours, isCached, err := l.digest(ctx, first, kept)
	if err != nil {
		return err
	}
	theirs, _, err := l.digest(ctx, name, spare)
	if err != nil || ours.SHA256 != theirs.SHA256 {
		return err
	}
	if l.root.InUse(name) || !l.isStill(name, spare) || !l.isStill(first, kept) {
		return fmt.Errorf("it or %s is in use", shown(first))
	}
	if err := l.replace(name, first); err != nil {
		return err
	}
	if now, err := l.root.Lstat(first); err == nil && isCached && now.Unchanged(kept) {
		_ = l.cache.Put(ctx, []hashcache.Entry{{Key: hashcache.KeyOf(now), Value: ours}}) // a loss costs one more reading
	}
	return nil
}

func lookAlike(a, b beneath.Stat) bool {
	return a.Mode.IsRegular() && a.UnixMode == b.UnixMode && a.UID == b.UID && a.GID == b.GID && a.Size == b.Size && a.MtimeNS == b.MtimeNS
}

func (l *linker) isStill(name string, was beneath.Stat) bool {
	now, err := l.root.Lstat(name)
	return err == nil && hashcache.KeyOf(now) == hashcache.KeyOf(was)
}

// digest reads only the files that the hash cache does not know. The restore has just verified most.
func (l *linker) digest(ctx context.Context, name string, st beneath.Stat) (v hashcache.Value, isCached bool, err error) {
	err = l.cache.Get(ctx, []hashcache.Key{hashcache.KeyOf(st)}, func(_ int, known hashcache.Value) { v = known })
	if err != nil || v.Digested {
		return v, v.Digested, err
	}
	f, err := l.root.Open(name)
	if err != nil {
		return v, false, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, io.NewSectionReader(f, 0, st.Size))
	v.SHA256 = [sha256.Size]byte(h.Sum(nil))
	return v, false, err
}

// replace leaves the directory of the name its time, unless that is the root, which the restore sets last.
func (l *linker) replace(name, first string) error {
	dir := parentOf(name)
	var before beneath.Stat
	var err error
	if dir != "" {
		if before, err = l.root.Lstat(dir); err != nil {
			return err
		}
	}
	if err := l.root.Unlink(newLink); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if err := l.root.Link(first, l.root, newLink); err != nil {
		return err
	}
	if err := l.root.Replace(newLink, name); err != nil {
		_ = l.root.Unlink(newLink) // the next link removes it otherwise
		return err
	}
	l.changed[dir] = true
	if dir == "" {
		return nil
	}
	if err := l.root.SetTime(dir, before.Mtime()); !beneath.CannotKeep(err) {
		return err
	}
	return nil
}

// parentOf is "" for a name at the top of the root.
func parentOf(name string) string {
	if dir := path.Dir(name); dir != "." {
		return dir
	}
	return ""
}
