package work

import (
	"context"
	"fmt"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
)

// buildBatch builds a few files under their names in the work area, with two writes of the journal.
func (m *build) buildBatch(ctx context.Context, files []*target) error {
	var todo []*target
	var before, after []daemon.JournalEntry
	for _, f := range files {
		if f.done {
			continue
		}
		ready, err := m.ready(f)
		if err != nil {
			return err
		}
		if ready {
			m.finished(f)
			after = append(after, f.entry)
			continue
		}
		f.entry = m.entryOf(f, 0)
		todo = append(todo, f)
		before = append(before, f.entry)
	}
	if len(before) > 0 {
		if err := m.job.Journal.Put(ctx, before...); err != nil {
			return err
		}
	}
	m.w.o.Reached("materialize: intent")
	m.together.begin(m.to, layout.WorkDir(m.job.ID.String()), len(todo))
	defer m.together.end()
	var failed error
	for _, f := range todo {
		if failed = m.one(ctx, f); failed != nil {
			break
		}
		m.finished(f)
		after = append(after, f.entry)
	}
	m.w.o.Reached("materialize: effect")
	// What was built before a failure is journaled, so that the rollback knows its inodes.
	if len(after) > 0 && ctx.Err() == nil {
		if err := m.together.flush(); err != nil {
			return err
		}
		if err := m.job.Journal.Put(ctx, after...); err != nil {
			return err
		}
	}
	return failed
}

// ready reports whether an earlier call has built the file in the work area; everything there is the job's own. A file
// that was renamed there from the job directory is complete, for a name moves in one piece, but may lack its mode and time.
func (m *build) ready(f *target) (bool, error) {
	switch f.entry.State {
	case daemon.Intent, daemon.Built, daemon.Published: // published, and the power went before the name was on the disk
	default:
		return false, nil
	}
	st, there, err := found(m.to, f.built)
	if err != nil || !there {
		return false, err
	}
	if holds(f.entry, st) {
		f.entry.State = daemon.Built
		return true, nil
	}
	if f.file.GetPayload() != "" && uint64(st.Size) == f.file.GetLogicalBytes() {
		_, payload, err := found(m.from, path.Join(m.jobDir, f.file.GetPayload()))
		if err != nil {
			return false, err
		}
		if !payload {
			if st, err = m.dress(f, st); err != nil {
				return false, err
			}
			f.entry = identify(m.entryOf(f, pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME), st)
			f.entry.State = daemon.Built
			return true, nil
		}
	}
	return false, m.to.Unlink(f.built)
}

// dress gives a file in the work area its mode, time and owner, and flushes it. An inode with other names is left as it is:
// it is also somebody else's.
func (m *build) dress(f *target, st beneath.Stat) (beneath.Stat, error) {
	if st.Nlink > 1 {
		return st, nil
	}
	file, err := m.to.Open(f.built)
	if err != nil {
		return st, err
	}
	defer func() { _ = file.Close() }()
	if err := unlessRefused(file.Chmod(m.w.fileMode(f.file.GetExecutable()))); err != nil {
		return st, err
	}
	if _, err := m.w.dress(m.to, f.built, f.file.GetOwnership(), nil); err != nil {
		return st, err
	}
	if err := unlessRefused(file.SetMtime(f.file.GetMtime().AsTime())); err != nil {
		return st, err
	}
	if err := file.Sync(); err != nil {
		return st, err
	}
	return file.Stat()
}

// one builds one file.
func (m *build) one(ctx context.Context, f *target) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	if err := m.makeWorkDir(path.Dir(f.file.GetPath())); err != nil {
		return err
	}
	if f.file.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
		return m.symlink(f)
	}
	if f.synthesized() {
		return m.synthesize(ctx, f)
	}
	if f.member != nil {
		return m.linkToMember(ctx, f)
	}
	if origin := m.origins[f.file.GetLinkGroup()]; origin != nil {
		return m.hardlink(ctx, f, origin)
	}
	payload := path.Join(m.jobDir, f.file.GetPayload())
	st, err := m.from.Lstat(payload)
	if err != nil {
		return err
	}
	methods := m.methods()
	if m.inodes[[2]uint64{st.Dev, st.Ino}] && m.job.Definition.GetTree() != nil && m.manifest.GetTorrent() == nil {
		// An earlier job linked this inode under a name that is another file at the source by now.
		return m.place(ctx, f, m.from, payload, copying(methods))
	}
	source := f.file.GetOwnership()
	dressed, err := m.w.dressedFully(m.from, payload, st, source)
	if err != nil {
		return err
	}
	if source != nil && !(dressed && st.Mtime().Equal(f.file.GetMtime().AsTime())) {
		if st.Nlink > 1 {
			// The attributes must change, and not on an inode that may be the source's.
			return m.place(ctx, f, m.from, payload, copying(methods))
		}
		if methods[0] != pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME && slices.Contains(methods, pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK) {
			// A link takes the payload as it is.
			if _, err := m.w.dress(m.from, payload, source, f.file.GetMtime()); err != nil {
				return err
			}
		}
	}
	if st.Nlink > 1 {
		// The inode is also somebody else's, of the source's content for one: it is linked or copied as the policy says, and
		// not renamed, for that would change its mode and time.
		methods = slices.DeleteFunc(slices.Clone(methods), func(method pb.MaterializeMethod) bool {
			return method == pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME
		})
		if len(methods) == 0 {
			return m.rename(f, payload, st)
		}
	}
	return m.place(ctx, f, m.from, payload, methods)
}

// place builds a file from another one by the first of the methods that works.
func (m *build) place(ctx context.Context, f *target, from *beneath.Root, name string, methods []pb.MaterializeMethod) error {
	dress := func() error {
		_, err := m.w.dress(m.to, f.built, f.file.GetOwnership(), nil)
		return err
	}
	// The proof of renamed and linked files is left to VERIFY, which reads every byte; copies are compared at once.
	r, err := copyfile.Place(ctx, from, name, m.to, f.built, methods, copyfile.Options{Limit: m.w.o.Write, SkipDigest: true, Dress: dress,
		Progress: m.meter.within, Mtime: f.file.GetMtime().AsTime(), Mode: m.w.fileMode(f.file.GetExecutable()),
		SkipFlush: m.together.covers(), Dense: m.job.Definition.GetPolicies().GetSparsePolicy() == pb.SparsePolicy_SPARSE_POLICY_DENSE})
	if err != nil {
		return err
	}
	if want := digestOf(f.file.GetSha256()); r.Digested && want != nil && r.SHA256 != *want {
		return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, fmt.Sprintf("the received file %s has SHA-256 %x, the manifest says %x",
			f.file.GetPath(), r.SHA256, *want), "path", f.file.GetPath())
	}
	return m.build(f, r.Method, r.Target)
}

// rename moves a payload whose inode has other names, without touching the inode.
func (m *build) rename(f *target, payload string, st beneath.Stat) error {
	if err := m.from.RenameNoReplace(payload, m.to, f.built); err != nil {
		return err
	}
	now, err := m.to.Lstat(f.built)
	if err != nil {
		return err
	}
	if !now.Renamed(st) {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s changed while it was moved", f.file.GetPath()), "path", f.file.GetPath())
	}
	return m.build(f, pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME, now)
}

// build notes that the file stands in the work area.
func (m *build) build(f *target, method pb.MaterializeMethod, st beneath.Stat) error {
	f.entry.Method, f.entry.State = method, daemon.Built
	f.entry = identify(f.entry, st)
	return m.sparse(f, st)
}

// methods returns the methods in the job's policy, or the defaults.
func (m *build) methods() []pb.MaterializeMethod {
	if list := m.job.Definition.GetPolicies().GetMaterializeMethods(); len(list) > 0 {
		return list
	}
	return defaults.GetMaterializeMethods()
}

// copying keeps the methods that make a new inode; one is needed even if the policy lists none.
func copying(methods []pb.MaterializeMethod) []pb.MaterializeMethod {
	return append(slices.DeleteFunc(slices.Clone(methods), func(method pb.MaterializeMethod) bool {
		return method == pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME || method == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
	}), pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE)
}
