package preflight

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// folderFacts are those of a job on a folder (docs/dev/folders.md).
type folderFacts struct {
	Ignore     folder.Ignore
	KeepOthers bool
	Mirrors    bool // as in job.Request
	RenameTo   string
	AsOf       bool // the source is a folder as it was at an earlier time

	cautions           []string // of the request
	ignoredDirectories archive.IndexSet
	outerDirectory     string          // as in pb.TreePlan
	mirror             *known.Mirror   // of the copy at the destination; nil unless a folder is transferred
	lastCopies         lastCopies      // in that copy
	restoredHistory    *folder.History // of the copy that a restore reads; nil if it cannot tell what is foreign there
	ofBackup           bool            // as in job.Request
	wantsForeign       bool            // the user has named files that other programs put there
	movedMail          map[string]bool // of a restore: the messages that the destination has in another folder
	claims             []known.Claim   // to that copy
	verified           bool            // every file of that copy was read at some time, and is unchanged
	parentChangesOnly  bool            // the job that an eviction rests on has requested only what had changed
	mustReadAll        bool            // as previewed; evictions and the age of the copy's last reading go by the preview
	narrowed           bool            // the definition requests only what has changed
	deferred           uint64          // files that are left for the next job

	backedUp map[string][]*folder.History // by the name of the folder; nil unless the job is a backup's
}

// withFolders reports a job on a folder between daemons that both have archive.CapFolders.
func (f *Facts) withFolders() bool {
	return f.byDigest() && f.Source.Has(archive.CapFolders) && f.Target.Has(archive.CapFolders)
}

// live reports a transfer that goes on although its folders are in use. Nobody has read its preview, so none is surprised.
func (f *Facts) live() bool { return f.Operation == transfer && f.OfPolicy && f.withFolders() }

// guarded reports a job that may replace and remove only those files of the copy that have come from its source.
func (f *Facts) guarded() bool { return f.OfPolicy && f.mirror != nil }

// ignores reports an entry that is no part of the job, and whose absence is no loss.
func (f *Facts) ignores(s *File) bool {
	return f.matchesIgnore(s) || f.isForeign(s) || f.movedMail[s.Path]
}

// matchesIgnore goes by the patterns of the request. They do not apply to torrents.
func (f *Facts) matchesIgnore(s *File) bool {
	return !f.Ignore.Empty() && f.byDigest() && f.Ignore.Ignores(folder.Below(s.Path), s.other())
}

// skipIgnored takes the ignored entries out of the job. They need no consent, unlike those that are left out.
func (f *Facts) skipIgnored() {
	f.wantsForeign = f.asksOnlyForForeign()
	var files, directories []uint32
	for s := range f.SourceTree.entries {
		switch {
		case !f.ignores(s):
		case s.Kind == kindDirectory:
			directories = append(directories, s.Index)
		default:
			files = append(files, s.Index)
		}
	}
	f.Requested = f.Requested.Minus(archive.Indices(files...))
	f.ignoredDirectories = archive.Indices(directories...)
	tooMany := len(f.ignoredDirectories.Message().GetRanges()) > f.rangeBudget()/rangeShares
	if len(directories) > 0 && (!f.withFolders() || tooMany) {
		f.allDirectories = false
	}
}

// inFolder is the entry as package folder has it.
func (f *File) inFolder() folder.File {
	out := folder.File{Path: folder.Below(f.Path), Kind: f.folderKind()}
	switch out.Kind {
	case folder.Symlink:
		out.Digest = folder.LinkDigest(f.extra().LinkText)
	case folder.Regular:
		out.Size, out.Digest = f.Logical, f.SHA256
	}
	return out
}

func (f *File) folderKind() folder.Kind {
	switch f.Kind {
	case kindSymlink:
		return folder.Symlink
	case kindDirectory:
		return folder.Directory
	}
	return folder.Regular
}

// history reads what is known of the copy at the destination of a folder.
func (p *collector) history(ctx context.Context, f *Facts) error {
	if f.Operation != transfer || !f.byDigest() || f.Mend != "" {
		return nil
	}
	there := f.Occupant
	if f.standing() == f.TargetTree {
		there = f.TargetResource
	}
	return p.store.View(ctx, func(tx store.Reader) (err error) {
		if f.standing() != nil {
			f.verified, err = known.Verified(tx, f.Target.Ref.No, there)
		}
		if err != nil {
			return err
		}
		if f.AsOf {
			return f.readRestoredHistory(tx)
		}
		at := known.Location{DaemonNo: f.Target.Ref.No, Path: f.Destination.GetContentRootId() + "/" + f.destinationPath(f.SourceTree.top())}
		if f.claims, err = known.ClaimsTo(tx, at); err != nil {
			return err
		}
		f.mirror, err = known.LoadMirror(tx, f.Source.Ref.No, f.Resource, at, there.GetResource().GetResourceId())
		if err != nil || !f.ofBackup {
			return err
		}
		f.mirror.IsBackup = true
		return f.readBackedUp(tx)
	})
}

// omitProtected leaves out what would displace an evicted file, or an entry that the copy's daemon cannot read.
func (f *Facts) omitProtected() {
	there := f.standing()
	if !f.guarded() || there == nil {
		return
	}
	protected, above := map[string]*File{}, map[string]bool{}
	for t := range there.entries {
		if t.Kind == kindUncarried || t.Kind != kindDirectory && f.mirror.IsEvicted(t.inFolder()) {
			protected[t.Path] = t
			markAbove(above, t.Path)
		}
	}
	if len(protected) == 0 {
		return
	}
	for s := range f.SourceTree.entries {
		displaces := s.Kind != kindDirectory && above[s.Path]
		for name := s.Path; name != "" && !displaces; name = parentOf(name) {
			t := protected[name]
			displaces = t != nil && (name != s.Path || !sameContent(s, t))
		}
		if displaces && !f.ignores(s) {
			f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, "the copy has an evicted or unreadable file of that name"}
			f.allDirectories = f.allDirectories && s.Kind != kindDirectory
		}
	}
}

// whyOnlyInCopy says what a refresh takes an entry for that the source lacks. A user's refresh needs no history.
func (f *Facts) whyOnlyInCopy(t *File) folder.Cause {
	kept := f.KeepOthers || f.ignores(t)
	switch {
	case f.guarded() && t.Kind != kindDirectory:
		return f.mirror.WhyOnlyInCopy(t.inFolder(), kept)
	case kept:
		return folder.Foreign
	case f.guarded() && f.mirror.MayBeEvicted(t.inFolder()):
		return folder.MaybeEvicted
	}
	return folder.SourceChanged
}

// follows reports a file of the copy that has come from the source, and is not known to have been evicted.
func (f *Facts) follows(t *File) bool {
	cause := f.whyOnlyInCopy(t)
	return cause == folder.SourceChanged || cause == folder.MaybeEvicted
}

// retiredForeign returns the files of unknown origin that a policy's refresh would replace, and the leftovers that it would remove.
func (f *Facts) retiredForeign() (conflicts, leftovers folder.Group) {
	if !f.guarded() || f.compared == nil || f.compared.retired.Empty() {
		return conflicts, leftovers
	}
	source := f.SourceTree.byPath()
	kept := map[string]bool{} // retired only for their attributes or links
	for index := range f.compared.again {
		if s, ok := f.SourceTree.find(index); ok {
			kept[s.Path] = true
		}
	}
	for i := range f.compared.tree.Files {
		t := &f.compared.tree.Files[i]
		switch {
		case !f.compared.retired.Contains(t.Index), kept[t.Path], f.ignores(t), f.mirror.WhyInTheWay(t.inFolder()) == folder.SourceChanged:
		case f.mirror.IsLeftover(t.inFolder()) && !displaced(t, source):
			leftovers.Add(t.Path, t.Logical)
		default:
			conflicts.Add(t.Path, t.Logical)
		}
	}
	return conflicts, leftovers
}

// unrelated reports a copy that has files, of which none is known to have come from the source.
func (f *Facts) unrelated() bool {
	if !f.guarded() || f.mirror.Adopted || f.compared == nil || !f.compared.present.Empty() {
		return false
	}
	return slices.ContainsFunc(f.compared.tree.Files, func(t File) bool { return !folder.Litter().Ignores(folder.Below(t.Path), false) })
}

// remember adds what a transfer brings to the history of its copy.
func (p *Preflight) remember(ctx context.Context, f *Facts) error {
	m := f.mirror
	if m == nil {
		return nil
	}
	var at *paths
	if f.compared != nil {
		at = f.compared.at
	}
	mirrored := slices.Clone(m.Mirrored)
	for i := 0; m.MirrorsAll && at != nil && i < len(f.compared.tree.Files); i++ {
		mirrored.Add(folder.Below(f.compared.tree.Files[i].Path))
	}
	for s := range f.requestedFiles {
		if t := at.get(s.Path); (t == nil || sameContent(s, t) || !f.OfPolicy) && !m.Mirrored.Has(folder.Below(s.Path)) {
			mirrored.Add(folder.Below(s.Path))
		}
	}
	for d := range f.SourceTree.directories {
		if f.takes(d) {
			mirrored.AddDirectory(folder.Below(d.Path))
		}
	}
	if m.IsBackup && !m.Adopted && f.compared != nil {
		f.addLeftovers(&mirrored)
	}
	mirrored.Seal()
	m.Mirrored = mirrored
	if f.compared == nil {
		m.Disks = known.DisksOf(f.SourceTree.Header)
	}
	return p.store.Update(ctx, "history of a copy", func(tx *store.Tx) error {
		if err := f.settleClaims(tx); err != nil {
			return err
		}
		_, err := m.Store(tx) // if a comparison was faster, the one after the job adds the paths
		return err
	})
}

// addLeftovers records what a copy has as a job adopts it, since that job may leave some of it for the next.
func (f *Facts) addLeftovers(to *folder.PathSet) {
	for t := range f.compared.tree.entries {
		switch name := folder.Below(t.Path); {
		case t.Kind == kindDirectory && f.mirror.HasDirectory(name):
			to.AddDirectory(name)
		case t.Kind != kindDirectory && f.mirror.IsLeftover(t.inFolder()):
			to.AddLeftover(name)
		}
	}
}

// rememberEvicted stores what the eviction of a folder releases.
func (p *Preflight) rememberEvicted(ctx context.Context, f *Facts, jobNo int64) error {
	if f.Operation != evict || !f.byDigest() {
		return nil
	}
	var files []folder.File
	for s := range f.taken {
		if s.Kind != kindDirectory || f.allDirectories {
			files = append(files, s.inFolder())
		}
	}
	return p.storeEvicted(ctx, jobNo, f.Source.Ref.No, f.Resource.GetResource().GetResourceId(), files)
}

// rememberRestored stores the evicted files that a transfer brings back. A policy's job does not count, since it may omit files.
func (p *Preflight) rememberRestored(ctx context.Context, f *Facts, jobNo int64) error {
	if f.Operation != transfer || !f.byDigest() || f.OfPolicy {
		return nil
	}
	var evicted, files []folder.File
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		evicted, err = known.StillEvicted(tx, f.Target.Ref.No, f.SourceTree.top())
		return err
	}); err != nil || len(evicted) == 0 {
		return err
	}
	for s := range f.requestedFiles {
		if _, omitted := f.leftOut[s.Index]; !omitted && folder.Contains(evicted, s.inFolder()) {
			files = append(files, s.inFolder())
		}
	}
	return p.storeEvicted(ctx, jobNo, f.Target.Ref.No, "", files)
}

func (p *Preflight) storeEvicted(ctx context.Context, jobNo, daemonNo int64, resourceID string, files []folder.File) error {
	for i, part := range known.EvictedParts(files) {
		if err := p.store.Update(ctx, "files of an eviction", func(tx *store.Tx) error {
			return known.StoreEvicted(tx, jobNo, i, daemonNo, resourceID, part)
		}); err != nil {
			return err
		}
	}
	return nil
}
