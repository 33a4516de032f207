package preflight

import (
	"context"

	"signalbox/appliance/archive"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// folderFacts are those of a job on a folder (docs/dev/folders.md).
type folderFacts struct {
	Ignore folder.Ignore

	ignoredDirectories archive.IndexSet
	verified           bool   // every file of the copy at the destination was read at some time, and is unchanged
	parentChangesOnly  bool   // the job that an eviction rests on has requested only what had changed
	mustReadAll        bool   // as previewed; evictions and the age of the copy's last reading go by the preview
	narrowed           bool   // the definition requests only what has changed
	deferred           uint64 // files that are left for the next job
}

// withFolders reports a job on a folder between daemons that both have archive.CapFolders.
func (f *Facts) withFolders() bool {
	return f.byDigest() && f.Source.Has(archive.CapFolders) && f.Target.Has(archive.CapFolders)
}

// live is as in pb.TreePlan.
func (f *Facts) live() bool { return f.Operation == transfer && f.OfPolicy && f.withFolders() }

// ignores reports an entry that matches the patterns of the request, so that its absence is no loss. They do not apply to torrents.
func (f *Facts) ignores(s *File) bool {
	return !f.Ignore.Empty() && f.byDigest() && f.Ignore.Ignores(folder.Below(s.Path), s.other())
}

// skipIgnored takes the ignored entries out of the job. They need no consent, unlike those that are left out.
func (f *Facts) skipIgnored() {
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
	if f.Operation != transfer || !f.byDigest() || f.Mend != "" || f.standing() == nil {
		return nil
	}
	there := f.Occupant
	if f.standing() == f.TargetTree {
		there = f.TargetResource
	}
	return p.store.View(ctx, func(tx store.Reader) (err error) {
		f.verified, err = known.Verified(tx, f.Target.Ref.No, there)
		return err
	})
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
