package work

import (
	"context"
	"crypto/sha256"
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
)

// localFile is a file of the target that has the bytes of a payload.
type localFile struct {
	backend.Located
	// retired: it is an old version, or the job makes it one. Only such a file is linked, so that two files of the archive never
	// come to share their bytes.
	retired bool
}

// reuse makes the payloads that this machine has already, so that a file which was renamed or moved at the source is not sent.
// Whatever fails here is fetched as usual.
func (f *fetching) reuse(ctx context.Context) error {
	folders, ok := f.w.o.Backend.(backend.Folders)
	if !ok || f.got.Manifest.GetTorrent() != nil || mends(f.t.Job) {
		return nil
	}
	wanted := map[[sha256.Size]byte]bool{}
	for i, file := range f.files.Files() {
		if digest := digestOf(file.SHA256); digest != nil && file.Bytes > 0 && file.Data >= file.Bytes && !f.files.Whole(i) {
			wanted[*digest] = true
		}
	}
	local, retired := map[[sha256.Size]byte]localFile{}, f.toBeRetired()
	offer := func(at backend.Located, retired bool) {
		if !local[at.SHA256].retired {
			local[at.SHA256] = localFile{at, retired}
		}
	}
	_ = folders.Locate(ctx, wanted, func(at backend.Located) { offer(at, retired[[2]string{at.RootID, at.Name}]) })
	f.w.locateVersions(wanted, func(at backend.Located) { offer(at, true) })
	linked := inodes{cache: f.w.o.Cache, readings: f.w.o.Readings}
	for i, file := range f.files.Files() {
		digest := digestOf(file.SHA256)
		if digest == nil || local[*digest].Name == "" || file.Data < file.Bytes { // the local file may lack its holes
			continue
		}
		from := local[*digest]
		local[*digest] = localFile{Located: from.Located}
		_ = f.files.Place(i, func(root *beneath.Root, name string) error { return f.reuseOne(ctx, from, root, name, file, &linked) })
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return linked.flush(ctx)
}

// reuseOne reads the local file, because bit rot in it would otherwise fail every attempt of the job.
func (f *fetching) reuseOne(ctx context.Context, from localFile, to *beneath.Root, name string, file arrival.File, linked *inodes) error {
	root, err := f.w.o.Roots.Root(from.RootID)
	if err != nil {
		return err
	}
	st, err := root.Lstat(from.Name)
	if err != nil {
		return err
	}
	methods := shareMethods
	if !from.retired || st.Nlink > 1 { // its other name may be a present file
		methods = shareMethods[1:]
	}
	r, err := copyfile.Place(ctx, root, from.Name, to, name, methods, copyfile.Options{SHA256: &from.SHA256, Limit: f.w.o.Write})
	if err != nil {
		return err
	}
	f.reused.files++
	f.reused.bytes += uint64(file.Bytes)
	if r.Method == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK {
		_ = linked.changed(ctx, r.Source, r.Target) // a loss costs one more reading
	}
	return nil
}

// toBeRetired lists, by root and name, what a live job is going to move to its trash.
func (f *fetching) toBeRetired() map[[2]string]bool {
	tree := f.w.pinnedCopy(f.t.Job, backend.NeededLater)
	retired, err := archive.ReadIndexSet("retired", refreshOf(f.t.Job).GetRetired())
	if tree == nil || err != nil {
		return nil
	}
	names := map[[2]string]bool{}
	for index := range retired.All() {
		if int(index) < tree.Files.Len() {
			names[[2]string{tree.Location.RootID, tree.Files.DiskPath(int(index))}] = true
		}
	}
	return names
}

// reusedText ends the detail of the evidence.
func (f *fetching) reusedText() string {
	if f.reused.files == 0 {
		return ""
	}
	return fmt.Sprintf("; not sent, because the target had them: %d files, %d bytes", f.reused.files, f.reused.bytes)
}
