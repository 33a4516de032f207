package work

import (
	"cmp"
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
)

// finalNames gives the name below the content root for a path of the manifest. That is finalName, unless the target's torrent
// client needs other names: the manifest then loses its directories, which are the source's. meta may be nil.
func (w *Worker) finalNames(ctx context.Context, job *daemon.Job, m *pb.TransferManifest, meta *torrent.Metainfo) (func(string) string, error) {
	names := map[string]string{}
	rename := func(file, name string) {
		if name != finalName(job, file) {
			names[file], m.Directories = name, nil
		}
	}
	switch {
	case meta == nil:
	case mends(job), extends(job): // the copy may be renamed, or lack its top folder
		tree, err := w.o.Backend.ContentTree(ctx, refreshOf(job).GetResourceId(), backend.TreeOptions{})
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			err = staleCopy("", "the copy is gone since the preview")
		}
		if err != nil {
			return nil, err
		}
		want := requestedSet(job)
		for i := 0; tree.FinalPath != nil && i < tree.Files.Len(); i++ {
			f := tree.Files.Entry(i)
			rename(f.GetPath(), tree.FinalPath(i))
			if extends(job) && !want.Contains(f.GetIndex()) { // A partial file stays where the client has put it.
				names[f.GetPath()] = tree.Files.DiskPath(i)
			}
		}
	case meta.NamesReplaced:
		about, err := w.o.Backend.Describe(ctx)
		if err != nil {
			return nil, err
		}
		for _, f := range meta.Files {
			if about.NestsNames && f.Nested != "" {
				rename(f.Path, finalName(job, f.Nested))
			}
		}
	}
	return func(file string) string { return cmp.Or(names[file], finalName(job, file)) }, nil
}
