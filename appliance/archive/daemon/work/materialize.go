package work

import (
	"context"
	"fmt"
	"path"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/torrent"
)

// materialize gives the requested files their final names on the content root's file system (archive 3.2, 7.4,
// 7.6): built in the job's work area, then published without replacing anything. ADOPT finds them in place. A run is whole or
// is taken back, at once if it fails, and by the next one if it is cut short.
func (w *Worker) materialize(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	if undoes(t.Job) {
		return w.undoRefreshes(ctx, t)
	}
	if t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_ADOPT {
		return w.adopt(ctx, t)
	}
	m, err := w.openBuild(ctx, t)
	if err != nil {
		return nil, err
	}
	if err = m.run(ctx); err == nil {
		return m.evidence(), nil
	}
	if !ended(ctx, err) {
		// Names that were given are taken back, so that the next attempt, or the wind-down, finds nothing half done.
		err = afterwards(explained(err, m.manifest), w.rollback(ctx, t.Job))
	}
	return nil, err
}

// build is one run of MATERIALIZE.
type build struct {
	w        *Worker
	t        *daemon.Task
	job      *daemon.Job
	manifest *pb.TransferManifest
	final    func(file string) string // see finalNames
	from     *layout.Dir
	to       *beneath.Root
	toID     string
	files    []*target
	dirs     map[string]*pb.ManifestDirectory // by final name
	made     map[string]beneath.Stat          // the directories that this run has made
	origins  map[uint32]*target               // by link group: what further members are linked to
	refresh  refresh
	meter    *meter
	flusher  *beneath.Flusher // nil: each file is flushed
	dropped  bool             // pieces that files share with unselected ones cannot be had, and the job accepts it

	splitPool bool // the content root SplitsRenames
}

func (w *Worker) newBuild(t *daemon.Task) (*build, error) {
	to, id, err := w.contentRoot(t.Job)
	if err != nil {
		return nil, err
	}
	return &build{w: w, t: t, job: t.Job, to: to, toID: id, splitPool: to.SplitsRenames(), dirs: map[string]*pb.ManifestDirectory{},
		made: map[string]beneath.Stat{}, origins: map[uint32]*target{}, refresh: refresh{names: map[string]bool{}, inodes: map[uint64]uint32{}}}, nil
}

// target is one requested file with its names.
type target struct {
	file  *pb.ManifestFile
	final string // below the content root
	built string // in the work area
	entry daemon.JournalEntry
	done  bool // stands under its final name

	fragments []fragment  // of a synthesized one
	partial   string      // the file that it replaces in an extension
	member    *memberFile // of one that another torrent has brought
	twin      string      // a published file below the content root, to which this one is to be a hard link
	filled    bool        // it has lost its holes
	deferred  bool        // it has no name in the work area: see deferLink
}

// finalName is the name of a file below the content root.
func finalName(job *daemon.Job, file string) string {
	return path.Join(job.Definition.GetDestination().GetRelativeDir(), file)
}

// maxPath is the longest name that one call to the operating system takes.
const maxPath = 4095

func (w *Worker) openBuild(ctx context.Context, t *daemon.Task) (*build, error) {
	m, err := w.newBuild(t)
	if err != nil {
		return nil, err
	}
	params := t.Execute.GetMaterialize()
	if m.from, err = w.received(ctx, t.Job, params.GetJobDir(), params.GetManifestSha256()); err != nil {
		return nil, err
	}
	// Only now: a database from an old backup may repeat this step when the job directory is gone, and the copy is the last one.
	if err := w.rollback(ctx, t.Job); err != nil {
		return nil, err
	}
	m.manifest = m.from.Manifest
	want := requestedSet(t.Job)
	if m.final, err = w.finalNames(ctx, t.Job, m.manifest, m.from.Torrent); err != nil {
		return nil, err
	}
	if err := m.covered(m.from.Torrent); err != nil {
		return nil, err
	}
	for _, f := range m.manifest.GetFiles() {
		if want.Contains(f.GetIndex()) && f.GetKind() != pb.FileKind_FILE_KIND_PADDING {
			m.files = append(m.files, &target{file: f, final: m.final(f.GetPath())})
		}
	}
	more, err := m.toSynthesize(ctx, m.from.Torrent)
	if err != nil {
		return nil, err
	}
	m.files = append(m.files, more...)
	var size, data uint64
	for _, f := range m.files {
		if err := fits(f.final); err != nil {
			return nil, err
		}
		f.built = path.Join(layout.WorkDir(t.Job.ID.String()), fmt.Sprint(f.file.GetIndex()))
		size, data = size+f.file.GetLogicalBytes(), data+f.file.GetAllocatedBytes()
	}
	for _, d := range m.manifest.GetDirectories() {
		final := finalName(t.Job, d.GetPath())
		if err := fits(final); err != nil {
			return nil, err
		}
		m.dirs[final] = d
	}
	m.meter = newMeter(t, len(m.files), size, data)
	return m, nil
}

func fits(final string) error {
	if len(final) <= maxPath {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, fmt.Sprintf("the name of %s is too long below this destination: %d bytes, at most %d "+
		"can be used", path.Base(final), len(final), maxPath), "path", final)
}

// covered applies the piece coverage rule (archive 3.3 check 11) once more, before anything is made: unless bytes of
// unselected neighbours are brought, the pieces that hold them can be neither verified nor seeded. A job that does
// not accept that ends here.
func (m *build) covered(meta *torrent.Metainfo) error {
	if meta == nil || explodes(m.job) {
		return nil
	}
	want := requestedSet(m.job)
	gaps := torrent.Coverage(meta.Spans(func(i int) bool { return want.Contains(uint32(i)) }), nil)
	m.dropped = len(gaps) > 0
	if !m.dropped || m.job.Definition.GetPolicies().GetPartfileMode() == pb.PartfileMode_PARTFILE_MODE_DROP {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, fmt.Sprintf("%d pieces hold bytes of files that are not part of the job, the first of them "+
		"shared by %s and %s; nothing was made. Select those files too, or accept with partfile mode DROP that these pieces are not available",
		len(gaps), meta.Files[gaps[0].For].Path, meta.Files[gaps[0].File].Path), "path", meta.Files[gaps[0].For].Path)
}

func (m *build) run(ctx context.Context) error {
	for _, part := range []func(context.Context) error{m.openRefresh, m.findInMembers, m.settle, m.buildAll, m.retire, m.publish,
		m.keepMembersVerified} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	return nil
}

// settle looks at every final name before anything is made: what stands there already and is identical, and what is in the way
// (archive 9 rows 20 and 22).
func (m *build) settle(ctx context.Context) error {
	for _, f := range m.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		f.entry = m.entryOf(f)
		switch st, there, err := m.standing(f); {
		case err != nil:
			return err
		case there:
			if err := m.identical(ctx, f, st); err != nil {
				return err
			}
			f.entry.TempName, f.entry.Method, f.entry.State = "", hadBefore, daemon.Published
			f.entry, f.done = identify(f.entry, st), true
			m.finished(f)
		case f.file.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET && f.member == nil:
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("%s was here when the job was planned and is not any more; "+
				"make a new preview", f.final), "path", f.final)
		}
	}
	return m.record(ctx, m.files)
}

// record journals files as they are now.
func (m *build) record(ctx context.Context, files []*target) error {
	list := make([]daemon.JournalEntry, len(files))
	for i, f := range files {
		list[i] = f.entry
	}
	return putAll(ctx, m.job, list)
}

func (m *build) finished(f *target) {
	m.offer(f)
	m.meter.file(f.file.GetLogicalBytes(), f.file.GetAllocatedBytes())
}

// timeForm shows times in messages about conflicts.
const timeForm = "2006-01-02T15:04:05Z"

// identical decides about a destination name that somebody else made.
func (m *build) identical(ctx context.Context, f *target, st beneath.Stat) error {
	conflict := func(why string) error {
		return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("%s exists at the destination %s: %d bytes of %s there, %d bytes of %s in "+
			"the job; nothing was written", f.final, why, st.Size, st.Mtime().Format(timeForm), f.file.GetLogicalBytes(),
			f.file.GetMtime().AsTime().Format(timeForm)), "path", f.final, "expected", fmt.Sprint(f.file.GetLogicalBytes()), "found", fmt.Sprint(st.Size))
	}
	if m.job.Definition.GetPolicies().GetConflictPolicy() != pb.ConflictPolicy_CONFLICT_POLICY_ADOPT_IDENTICAL &&
		f.file.GetAction() != pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET {
		return conflict("and the job does not adopt existing files")
	}
	if f.file.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
		if !isLink(st) {
			return conflict("and is not a symbolic link")
		}
		text, err := m.to.Readlink(f.final)
		if err != nil {
			return err
		}
		if text != linkText(f.file) {
			return conflict("and leads elsewhere")
		}
		return nil
	}
	want := digestOf(f.file.GetSha256())
	switch {
	case !st.Mode.IsRegular():
		return conflict("and is not a regular file")
	case f.synthesized() && len(f.fragments) > 0:
		return nil // never written to: VERIFY finds out whether it has the fragments
	case f.synthesized() && uint64(st.Size) == f.file.GetLogicalBytes() && zeros(ctx, m.to, f.final):
		return nil
	case uint64(st.Size) != f.file.GetLogicalBytes() || want == nil:
		return conflict("with other content")
	case keptByRepair(m.job, m.manifest, f.file):
		return nil
	}
	if origin := m.origins[f.file.GetLinkGroup()]; origin != nil && same(origin.entry, st) {
		return nil // read under its other name
	}
	got, err := copyfile.Digest(ctx, m.to, f.final, copyfile.Options{Limit: m.w.o.Read, Progress: m.meter.within})
	if err != nil {
		return err
	}
	if got.SHA256 != *want {
		return conflict("with other content")
	}
	return nil
}

// symlinked is the method of symbolic links, which have no bytes.
const symlinked = pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED

// entryOf is the journal entry of a file before its effect.
func (m *build) entryOf(f *target) daemon.JournalEntry {
	e := daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_MATERIALIZE, Index: int64(f.file.GetIndex()), RootID: m.toID, Name: f.final,
		TempName: f.built, State: daemon.Intent, SHA256: f.file.GetSha256()}
	if keptByRepair(m.job, m.manifest, f.file) {
		e.SHA256 = ""
	}
	if f.file.GetPayload() != "" {
		e.Detail = []byte(m.from.Path(f.file.GetPayload()))
	}
	return e
}

// evidence tells what was made.
func (m *build) evidence() *pb.StepEvidence {
	e := &pb.MaterializeEvidence{Methods: map[string]uint32{}, FilesRetired: uint32(len(m.refresh.files)), RetiredBytes: m.refresh.bytes}
	if m.dropped {
		e.PartfileResult = pb.PartfileMode_PARTFILE_MODE_DROP
	}
	p := newProvenance()
	for _, f := range m.files {
		p.add(f.entry)
		if len(f.fragments) > 0 {
			e.PartfileResult = pb.PartfileMode_PARTFILE_MODE_EXPLODE
		}
		e.Methods[methodName(f.entry.Method)]++
		if f.entry.Method == pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT {
			e.FilesAlreadyPresent++
			continue
		}
		e.FilesCreated++
		if f.synthesized() && len(f.fragments) == 0 {
			e.PaddingSynthesized++
		}
		if f.filled {
			e.SparseLost++
		} else if m.watchesHoles(f) {
			e.SparseKept++
		}
	}
	e.ProvenanceSha256 = p.sum()
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Materialize{Materialize: e}}
}

// watchesHoles reports a file whose holes the job cares about.
func (m *build) watchesHoles(f *target) bool {
	return f.file.GetSparse() && f.file.GetKind() == pb.FileKind_FILE_KIND_REGULAR &&
		m.job.Definition.GetPolicies().GetSparsePolicy() != pb.SparsePolicy_SPARSE_POLICY_DENSE
}

// dense reports that a file with holes takes more here than it may (archive 7.5). Blocks that are reserved and not
// written count as holes: the hole map decides where the block count says too much.
func (m *build) dense(f *target, st beneath.Stat) (bool, error) {
	if !copyfile.SparseLost(int64(f.file.GetAllocatedBytes()), st.Allocated) {
		return false, nil
	}
	file, err := m.to.Open(f.built)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()
	var data int64
	err = file.Extents(func(_, n int64) error {
		data += n
		return nil
	})
	return copyfile.SparseLost(int64(f.file.GetAllocatedBytes()), data), err
}

// sparse notes that a file has lost its holes, and ends the step if the policy requires them.
func (m *build) sparse(f *target, st beneath.Stat) (err error) {
	if m.watchesHoles(f) {
		f.filled, err = m.dense(f, st)
	}
	if err != nil || !f.filled || m.job.Definition.GetPolicies().GetSparsePolicy() != pb.SparsePolicy_SPARSE_POLICY_REQUIRE {
		return err
	}
	return failure(pb.ErrorCode_ERROR_CODE_SPARSE_LOST, fmt.Sprintf("%s has %d bytes of data at the source and takes %d here: this file "+
		"system, or the transport, does not keep holes", f.file.GetPath(), f.file.GetAllocatedBytes(), st.Allocated),
		"path", f.file.GetPath(), "expected", fmt.Sprint(f.file.GetAllocatedBytes()), "found", fmt.Sprint(st.Allocated))
}

// adopt finds the content in its place; nothing is made.
func (w *Worker) adopt(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	tree, err := w.treeOf(ctx, t, t.Job.Definition.GetSource().GetResourceId())
	if err != nil {
		return nil, err
	}
	if revision := t.Execute.GetMaterialize().GetAdoptContentRevision(); tree.Header.GetContentRevision() != revision {
		return nil, failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "the content has changed since the preview"+touched(tree)+"; make a new one",
			"expected", revision, "found", tree.Header.GetContentRevision())
	}
	e := &pb.MaterializeEvidence{Methods: map[string]uint32{}}
	p := newProvenance()
	want := requestedSet(t.Job)
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		if !want.Contains(f.GetIndex()) {
			continue
		}
		if f.GetPresent() != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME || f.GetKind() == pb.FileKind_FILE_KIND_REGULAR && f.GetDiskBytes() != f.GetLogicalBytes() {
			return nil, failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, fmt.Sprintf("%s is not complete at its place", f.GetPath()), "path", f.GetPath(),
				"expected", fmt.Sprint(f.GetLogicalBytes()), "found", fmt.Sprint(f.GetDiskBytes()))
		}
		p.add(daemon.JournalEntry{Index: int64(f.GetIndex()), Name: f.GetPath(), Size: f.GetLogicalBytes(),
			Method: pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT})
		e.FilesAlreadyPresent++
	}
	if e.FilesAlreadyPresent > 0 {
		e.Methods[methodName(pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT)] = e.FilesAlreadyPresent
	}
	e.ProvenanceSha256 = p.sum()
	return &pb.StepEvidence{Evidence: &pb.StepEvidence_Materialize{Materialize: e}}, nil
}
