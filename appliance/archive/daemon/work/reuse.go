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

// reuseRounds bounds the searches for files that another job moves meanwhile: to its trash, and back if it is rolled back.
const reuseRounds = 3

// reuse makes the payloads that this machine has already, so that a file which was renamed or moved at the source is not sent.
// Whatever fails here is fetched as usual.
func (f *fetching) reuse(ctx context.Context) error {
	folders, ok := f.w.o.Backend.(backend.Folders)
	if !ok || f.got.Manifest.GetTorrent() != nil || mends(f.t.Job) {
		return nil
	}
	linked := inodes{cache: f.w.o.Cache, readings: f.w.o.Readings}
	for range reuseRounds {
		local := f.locate(ctx, folders, f.wanted())
		f.w.o.Reached("transfer: located")
		moved, err := f.reuseAll(ctx, local, &linked)
		if err != nil {
			return err
		}
		if !moved {
			break
		}
	}
	return linked.flush(ctx)
}

// wanted lists the digests of the payloads that are missing.
func (f *fetching) wanted() map[[sha256.Size]byte]bool {
	wanted := map[[sha256.Size]byte]bool{}
	for i, file := range f.files.Files() {
		if digest := digestOf(file.SHA256); digest != nil && file.Bytes > 0 && file.Data >= file.Bytes && !f.files.Whole(i) {
			wanted[*digest] = true
		}
	}
	return wanted
}

// reuseAll reports whether a local file was moved or changed after it had been found.
func (f *fetching) reuseAll(ctx context.Context, local map[[sha256.Size]byte]localFile, linked *inodes) (moved bool, err error) {
	for i, file := range f.files.Files() {
		digest := digestOf(file.SHA256)
		if digest == nil || local[*digest].Name == "" || file.Data < file.Bytes { // the local file may lack its holes
			continue
		}
		from := local[*digest]
		local[*digest] = localFile{Located: from.Located}
		err := f.files.Place(i, func(root *beneath.Root, name string) error { return f.reuseOne(ctx, from, root, name, file, linked) })
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if beneath.IsNotFound(err) || codeOf(err) == pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT {
			moved = true
		}
	}
	return moved, nil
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
	// Its other name may be a present file. And users edit what a restore brings back, which must not change the old version.
	if !from.retired || st.Nlink > 1 || archive.IsAsOf(f.t.Job.Definition.GetSource().GetResourceId()) {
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

// reusedText ends the detail of the evidence.
func (f *fetching) reusedText() string {
	if f.reused.files == 0 {
		return ""
	}
	return fmt.Sprintf("; not sent, because the target had them: %d files, %d bytes", f.reused.files, f.reused.bytes)
}
