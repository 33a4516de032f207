package work

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// olderTrash is what a daemon from before archive.CapSourceCheck has released. It recorded no digests, and did not check a
// torrent's files at all.
type olderTrash struct {
	w       *Worker
	t       *daemon.Task
	root    *beneath.Root
	saveDir string
	files   []touchedFile
}

// proveOlderTrash gives digests to the entries that have none, as far as the torrent or the fingerprint of the content proves
// their files. The rest is removed only if a user has confirmed it, and then by inode, size and mtime as before.
func (w *Worker) proveOlderTrash(ctx context.Context, t *daemon.Task, files []daemon.JournalEntry) error {
	if !slices.ContainsFunc(files, func(f daemon.JournalEntry) bool { return inTrash(f) && f.SHA256 == "" }) {
		return nil
	}
	o := &olderTrash{w: w, t: t}
	if err := o.list(ctx, files); err != nil || !slices.ContainsFunc(o.files, undigested) {
		return err
	}
	meta, err := o.metainfo(ctx)
	if err != nil {
		return err
	}
	if meta != nil {
		err = o.proveByPieces(ctx, meta)
	} else {
		err = o.proveByFingerprint(ctx)
	}
	if err != nil {
		return err
	}
	if err := o.acceptRest(ctx); err != nil {
		return err
	}
	return putAll(ctx, t.Job, slices.DeleteFunc(slices.Clone(files), func(f daemon.JournalEntry) bool { return !inTrash(f) }))
}

func undigested(f touchedFile) bool { return f.entry.SHA256 == "" }

// list finds the files that are still in the trash.
func (o *olderTrash) list(ctx context.Context, files []daemon.JournalEntry) (err error) {
	if r := o.t.Job.Record; r != nil {
		_, o.saveDir, _ = strings.Cut(string(r.Action), "\n")
	}
	for i := range files {
		f := &files[i]
		if !inTrash(*f) {
			continue
		}
		if o.root, err = o.w.root(f.RootID, "content root of the trash"); err != nil {
			return err
		}
		st, there, err := found(o.root, f.TempName)
		if err != nil {
			return err
		}
		if there {
			o.files = append(o.files, touchedFile{f, o.root, st})
		}
	}
	_, err = disk.WaitForAge(ctx, o.w.o.Clock, len(o.files), func(i int) hashcache.Key { return hashcache.KeyOf(o.files[i].stat) })
	return err
}

// metainfo finds the torrent among the backend's own files in the trash; nil if it is not there.
func (o *olderTrash) metainfo(ctx context.Context) (*torrent.Metainfo, error) {
	source := o.t.Job.Definition.GetSource()
	own, err := o.w.o.Backend.TrashedEntry(ctx, source.GetResourceId(), o.t.Job.ID.String())
	for _, f := range own {
		r, err := o.w.root(f.RootID, "content root of the backend's files")
		if err != nil {
			continue
		}
		data, _ := r.ReadFile(f.Name, torrent.MaxMetainfoBytes) // what cannot be read proves nothing
		if meta, err := torrent.Parse(data); err == nil && archive.IdentityMatch(meta.Identity(), source.GetIdentity()) {
			return meta, nil
		}
	}
	return nil, err
}

// accept takes a file as the copied version.
func (f touchedFile) accept(digest string) {
	*f.entry = identify(*f.entry, f.stat)
	f.entry.SHA256 = digest
}

func (o *olderTrash) proveByPieces(ctx context.Context, meta *torrent.Metainfo) error {
	trashed := map[int]string{}
	for _, f := range o.files {
		trashed[int(f.entry.Index)] = f.entry.TempName
	}
	name := func(i int) string {
		if name, there := trashed[i]; there {
			return name
		}
		return path.Join(o.saveDir, meta.Files[i].Path) // a neighbour with fragments
	}
	content := verify.Content{Torrent: meta, Selected: func(i int) bool { return trashed[i] != "" }}
	files := lying{root: o.root, dir: o.saveDir, name: name}
	result, err := o.w.read(ctx, o.t, content, files)
	if result == nil {
		return err
	}
	if err != nil {
		bad := slices.IndexFunc(o.files, func(f touchedFile) bool { return int(f.entry.Index) == result.FirstBad })
		if bad < 0 || codeOf(err) != pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE {
			return err
		}
		return o.w.holdEdited(ctx, o.t.Job, []daemon.JournalEntry{*o.files[bad].entry}, nothingDeleted)
	}
	shared := edges{meta: meta, requested: content.Selected, list: meta.Edges(content.Selected)}
	whole := shared.each(ctx, files, pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH,
		func(torrent.Edge, []byte) error { return nil }) == nil
	for _, f := range o.files {
		switch got := &result.Files[f.entry.Index]; {
		case got.Digested && (got.State == verify.Complete || got.State == verify.Unproven && whole):
			f.accept(fmt.Sprintf("%x", got.SHA256))
		case meta.Files[f.entry.Index].Kind == torrent.Padding || f.entry.Size == 0:
			f.entry.SHA256 = digestOfZeros(f.entry.Size)
		}
	}
	return nil
}

// proveByFingerprint proves a directory that was released whole.
func (o *olderTrash) proveByFingerprint(ctx context.Context) error {
	want := o.t.Job.Definition.GetSource().GetIdentity().GetTreeFingerprint()
	if want == "" {
		return nil
	}
	var size uint64
	for _, f := range o.files {
		size += f.entry.Size
	}
	meter := newMeter(o.t, len(o.files), size, 0)
	c := checker{w: o.w, progress: meter.within}
	list := make([]*pb.ManifestFile, len(o.files))
	for i, f := range o.files {
		digest, err := c.digest(ctx, o.root, f.entry.TempName, f.stat)
		if err != nil {
			return err
		}
		m := &pb.ManifestFile{Path: strings.TrimPrefix(f.entry.Name, o.saveDir+"/"), Action: pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET,
			LogicalBytes: uint64(f.stat.Size), Sha256: digest}
		if isLink(f.stat) {
			if m.LinkText, err = o.root.Readlink(f.entry.TempName); err != nil {
				return err
			}
			m.Kind = pb.FileKind_FILE_KIND_SYMLINK
			if to := path.Join(path.Dir(m.Path), m.LinkText); !path.IsAbs(m.LinkText) && strings.HasPrefix(to, top(m.Path)+"/") && pathrule.CheckSpelled(to) == nil {
				m.SymlinkTarget = to
			}
		}
		list[i] = m
		meter.file(f.entry.Size, 0)
	}
	if layout.TreeFingerprint(list) == want {
		for i, f := range o.files {
			f.accept(list[i].GetSha256())
		}
	}
	return nil
}

// acceptRest deals with the files that nothing has proven. A symbolic link cannot be edited in place, so it needs no proof.
func (o *olderTrash) acceptRest(ctx context.Context) error {
	var changed []daemon.JournalEntry
	var latest *touchedFile
	rest := slices.DeleteFunc(slices.Clone(o.files), func(f touchedFile) bool { return !undigested(f) })
	for i, f := range rest {
		if !same(*f.entry, f.stat) {
			changed = append(changed, *f.entry)
		} else if !isLink(f.stat) && (latest == nil || f.stat.CtimeNS > latest.stat.CtimeNS) {
			latest = &rest[i]
		}
	}
	if len(changed) > 0 {
		return o.w.holdEdited(ctx, o.t.Job, changed, nothingDeleted)
	}
	if latest != nil && !o.t.Execute.GetPurge().GetAllowUnchecked() {
		return held(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, fmt.Sprintf("an older version filled this trash and recorded no digests, and its files cannot "+
			"be shown to be those that were copied (the file touched last is %s): one may have been edited. Nothing was deleted. Restore the job "+
			"and evict again, or resume it to delete them unchecked", latest.entry.Name), "path", latest.entry.Name, archive.ConsentDetail, archive.AllowUnchecked)
	}
	for _, f := range rest {
		f.accept("")
	}
	return nil
}
