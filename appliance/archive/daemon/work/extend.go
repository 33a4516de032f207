package work

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// An extension adds files to the selection of a torrent that the target has. It is a refresh that retires only partial files:
// unselected ones that hold fragments of their neighbours' pieces. The selection changes after the commit record, so a rollback
// never has to undo it, and a client never wants a file that is not there.

func extends(job *daemon.Job) bool { return archive.ExtendsSelection(job.Definition) }

// mirrors reports a refresh that makes a plain tree equal to its source, attributes included.
func mirrors(job *daemon.Job) bool { return refreshOf(job) != nil && !mends(job) && !extends(job) }

// findPartials lists the partial files to retire, and drops the fragments that the copy has already.
func (m *build) findPartials(ctx context.Context, tree *backend.Tree) error {
	var needed []*target
	for _, f := range m.files {
		i := int(f.file.GetIndex())
		if i >= tree.Files.Len() {
			return staleCopy(f.final, "the copy is another torrent")
		}
		e, name := tree.Files.Entry(i), tree.Files.DiskPath(i)
		keep := e.GetSelected()
		if !keep && e.GetKind() == pb.FileKind_FILE_KIND_REGULAR && e.GetPresent() != pb.DiskPresence_DISK_PRESENCE_ABSENT {
			var err error
			if keep, err = m.suffices(ctx, f, name); err == nil && !keep {
				f.partial, err = name, m.toRetire(ctx, e, name, digestIn(tree, i, e))
			}
			if err != nil {
				return err
			}
		}
		if keep && f.synthesized() {
			m.meter.file(f.file.GetLogicalBytes(), 0)
		} else {
			needed = append(needed, f)
		}
	}
	m.files = needed
	return nil
}

// suffices reports whether an existing file has all that the job would put in its place.
func (m *build) suffices(ctx context.Context, f *target, name string) (bool, error) {
	if f.synthesized() {
		return m.hasFragments(f, name)
	}
	st, err := m.to.Lstat(name)
	if err != nil || name != f.final {
		return false, err
	}
	c := checker{w: m.w}
	digest, err := c.digest(ctx, m.to, name, st)
	return digest == f.file.GetSha256(), err
}

func (m *build) hasFragments(f *target, name string) (bool, error) {
	have, err := m.to.Open(name)
	if err != nil {
		return false, err
	}
	defer func() { _ = have.Close() }()
	brought, err := m.openFragments()
	if err != nil {
		return false, err
	}
	defer func() { _ = brought.Close() }()
	for _, p := range f.fragments {
		// A fragment can be nearly as large as a piece, so it is not held in memory.
		got, want := sha256.New(), sha256.New()
		_, err1 := io.Copy(got, io.NewSectionReader(have, p.Offset, p.Bytes))
		_, err2 := io.Copy(want, io.NewSectionReader(brought, p.at, p.Bytes))
		if err := errors.Join(err1, err2); err != nil || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
			return false, err
		}
	}
	return true, nil
}

// eachBlock reads a partial file, apart from its holes.
func (m *build) eachBlock(ctx context.Context, name string, fn func(block []byte, offset int64) error) error {
	file, err := m.to.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	buf := make([]byte, 256<<10)
	return file.Extents(func(offset, n int64) error {
		for end := offset + n; offset < end && ctx.Err() == nil; offset += int64(len(buf)) {
			block := buf[:min(int64(len(buf)), end-offset)]
			if n, err := file.ReadAt(block, offset); n < len(block) {
				return err
			}
			if err := fn(block, offset); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// copyPartial starts a synthesized file with the bytes of the one it replaces, because files outside the job may need them.
func (m *build) copyPartial(ctx context.Context, f *target, to *beneath.File) error {
	if f.partial == "" {
		return nil
	}
	return m.eachBlock(ctx, f.partial, func(block []byte, offset int64) error {
		_, err := to.WriteAt(block, offset)
		return err
	})
}

// losesNothing refuses to replace a file with a byte that is neither zero nor in its replacement. Such a file is a user's or
// another torrent's.
func (m *build) losesNothing(ctx context.Context, f *target) error {
	if f.partial == "" {
		return nil
	}
	built, err := m.to.Open(f.built)
	if err != nil {
		return err
	}
	defer func() { _ = built.Close() }()
	return m.eachBlock(ctx, f.partial, func(old []byte, offset int64) error {
		now := make([]byte, len(old))
		if _, err := built.ReadAt(now, offset); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for i, b := range old {
			if b != 0 && b != now[i] {
				return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, f.partial+" exists at the destination with bytes that are not the torrent's; "+
					"nothing was replaced. Move it away", "path", f.partial)
			}
		}
		return nil
	})
}

// prepareExtension checks the partial files and has a torrent client close them. The end of the job restores its state.
func (m *build) prepareExtension(ctx context.Context, tree *backend.Tree) error {
	if !extends(m.job) {
		return nil
	}
	for _, f := range m.files {
		if err := m.losesNothing(ctx, f); err != nil {
			return err
		}
	}
	if about, err := m.w.o.Backend.Describe(ctx); err != nil || !about.Client {
		return err
	}
	return m.w.quiesce(ctx, m.job, refreshOf(m.job).GetResourceId(), tree.Header.GetBackendState())
}

// extendSelection is the part of COMMIT that selects the new files. The copy is then read as a whole: a client touches files that
// it selects, and VERIFY has not read those outside the job. It returns the content revision that was read.
func (w *Worker) extendSelection(ctx context.Context, job *daemon.Job, resource string) (string, error) {
	if !extends(job) {
		return "", nil
	}
	want := requestedSet(job)
	if err := w.o.Backend.Select(ctx, resource, want); err != nil {
		return "", err
	}
	checked, err := w.o.Backend.Check(ctx, resource, nil)
	if err != nil {
		return "", err
	}
	if checked.Err != nil {
		return "", checked.Err
	}
	tree, err := w.o.Backend.ContentTree(ctx, resource, backend.TreeOptions{NoSharers: true})
	if err != nil {
		return "", err
	}
	content, err := w.heldContent(ctx, job, resource, tree)
	if err != nil {
		return "", err
	}
	return checked.ContentRevision, w.verified(ctx, tree, content, checked.Verify)
}
