package work

import (
	"context"
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
)

// buildAll makes the files that are not in place, in the work area.
func (m *build) buildAll(ctx context.Context) error {
	work, todo := layout.WorkDir(m.job.ID.String()), m.pending()
	if err := m.w.makeTree(ctx, m.job, pb.JobStep_JOB_STEP_MATERIALIZE, m.to, m.toID, work); err != nil {
		return err
	}
	m.w.o.Reached("materialize: intent")
	m.flusher = m.to.FlusherFor(work, len(todo))
	defer m.flusher.Close()
	for _, f := range todo {
		if err := m.one(ctx, f); err != nil {
			return err
		}
		m.finished(f)
	}
	m.w.o.Reached("materialize: effect")
	if err := m.flusher.Flush(); err != nil {
		return err
	}
	// Whoever finds these inodes under the final names then knows whose they are.
	if err := m.record(ctx, todo); err != nil {
		return err
	}
	m.w.o.Reached("materialize: built")
	return nil
}

// pending lists the files that do not stand under their final names.
func (m *build) pending() []*target {
	return slices.DeleteFunc(slices.Clone(m.files), func(f *target) bool { return f.done })
}

// linkedPayloadNames is how many names a payload has that was linked all the way: at the source, in the outbox and here.
const linkedPayloadNames = 3

// one builds one file.
func (m *build) one(ctx context.Context, f *target) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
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
	from, payload := m.from.Root, m.from.Path(f.file.GetPayload())
	st, there, err := found(from, payload)
	if err != nil {
		return err
	}
	if !there || !st.Mode.IsRegular() || uint64(st.Size) != f.file.GetLogicalBytes() {
		return incomplete(payload, payload+" is missing or has another size")
	}
	methods := m.methods()
	if st.Nlink > linkedPayloadNames && isFolder(m.job) && m.job.Definition.GetBaseline().GetBackendHasResource() {
		// The further name may be the copy's, from an earlier job, and be another file at the source by now.
		return m.place(ctx, f, from, payload, copying(methods))
	}
	source := f.file.GetOwnership()
	dressed, err := m.w.dressed(from, payload, st, source)
	if err != nil {
		return err
	}
	if source != nil && !(dressed && st.Mtime().Equal(f.file.GetMtime().AsTime())) {
		if st.Nlink > 1 {
			// The attributes must change, and not on an inode that may be the source's.
			return m.place(ctx, f, from, payload, copying(methods))
		}
		if methods[0] != pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME && slices.Contains(methods, pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK) {
			// A link takes the payload as it is.
			if _, err := m.w.dress(from, payload, source, f.file.GetMtime()); err != nil {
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
	return m.place(ctx, f, from, payload, methods)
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
		SkipFlush: m.flusher != nil, Dense: m.job.Definition.GetPolicies().GetSparsePolicy() == pb.SparsePolicy_SPARSE_POLICY_DENSE})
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
	if err := m.from.Root.RenameNoReplace(payload, m.to, f.built); err != nil {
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
