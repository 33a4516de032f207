package work

import (
	"context"
	"crypto/sha256"
	"path"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// On a route that links, a payload may be an inode that the copy already has under another name. A job of changes alone does not
// have that name in its manifest, and would tie two files together that are apart at the source.

// noteStaying records the inodes of the copy's unchanged files that have the bytes of a payload.
func (m *build) noteStaying(tree *backend.Tree, retired archive.IndexSet) {
	if !tree.IsFolder() {
		return
	}
	sent := map[[sha256.Size]byte]bool{}
	for _, f := range m.manifest.GetFiles() {
		if digest := digestOf(f.GetSha256()); digest != nil && f.GetPayload() != "" {
			sent[*digest] = true
		}
	}
	for i := range tree.Files.Len() {
		if digest, _ := tree.Digest(i); sent[digest] && !retired.Contains(uint32(i)) {
			key := tree.State(i)
			m.inodes[[2]uint64{key.Device, key.Inode}] = true
		}
	}
}

// noteStanding is noteStaying for a job that only adds to a folder.
func (m *build) noteStanding(ctx context.Context) error {
	linked := func(f *pb.ManifestFile) bool {
		st, err := m.from.Lstat(path.Join(m.jobDir, f.GetPayload()))
		return f.GetPayload() != "" && err == nil && st.Nlink > 1
	}
	if !isFolder(m.job) || !m.job.Definition.GetBaseline().GetBackendHasResource() || !slices.ContainsFunc(m.manifest.GetFiles(), linked) {
		return nil
	}
	id, err := m.w.holding(ctx, addition(m.job, m.manifest, nil), nil)
	if err != nil || id == "" {
		return err
	}
	tree, err := m.w.o.Backend.ContentTree(ctx, id, backend.TreeOptions{NoSharers: true})
	if err == nil {
		m.noteStaying(tree, archive.IndexSet{})
	}
	return err
}
