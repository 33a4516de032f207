package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/xattr"
)

// Files that no payload stands for and a torrent client needs all the same: padding, and files that are not requested but hold
// fragments. They are holes for the rest, and are built, published and taken back like any other.

// fragment is a stretch of a synthesized file with its place in the job directory's file of fragments.
type fragment struct {
	torrent.Part
	at int64
}

func (f *target) synthesized() bool {
	return f.file.GetAction() == pb.DeltaAction_DELTA_ACTION_SYNTHESIZE
}

// toSynthesize lists them.
func (m *build) toSynthesize(ctx context.Context, meta *torrent.Metainfo) ([]*target, error) {
	if meta == nil || !meta.HasPadding && !explodes(m.job) {
		return nil, nil
	}
	about, err := m.w.o.Backend.Describe(ctx)
	if err != nil {
		return nil, err
	}
	// Like a file of the job, so that the client may read it. Transmission 4 reads all of a torrent that has a new file.
	like := m.manifest.GetFiles()[max(0, slices.IndexFunc(m.manifest.GetFiles(), func(f *pb.ManifestFile) bool {
		return f.GetKind() == pb.FileKind_FILE_KIND_REGULAR
	}))]
	ownership := proto.CloneOf(like.GetOwnership())
	if ownership != nil { // its other attributes are about its content
		ownership.Xattrs = xattr.Set{}.WithACLsOf(xattr.Of(ownership)).Encode()
	}
	var list []*target
	byName := map[string]*target{}
	file := func(i int, suffix string) *target {
		f := &meta.Files[i]
		name := f.Path + suffix
		if byName[name] == nil { // padding may share a name
			byName[name] = &target{final: m.final(f.Path) + suffix, file: &pb.ManifestFile{Index: uint32(i), Path: name,
				Kind: pb.FileKind_FILE_KIND_REGULAR, Action: pb.DeltaAction_DELTA_ACTION_SYNTHESIZE, Ownership: ownership,
				Mtime: cmp.Or(like.GetMtime(), timestamppb.New(m.w.o.Clock.Now()))}}
			list = append(list, byName[name])
		}
		t := byName[name]
		t.file.LogicalBytes = max(t.file.LogicalBytes, uint64(f.Bytes))
		return t
	}
	brought := map[uint32]bool{} // an older source sends BitComet's padding as files
	for _, f := range m.files {
		brought[f.file.GetIndex()] = true
	}
	for i := range meta.Files {
		if meta.Files[i].Kind == torrent.Padding && about.NeedsPadding && !brought[uint32(i)] {
			file(i, "")
		}
	}
	if !explodes(m.job) {
		return list, nil
	}
	e := edgesOf(m.job, meta)
	var at int64
	for _, edge := range e.list {
		for _, p := range edge.Parts {
			if !e.isFragment(p) {
				continue
			}
			suffix := about.IncompleteSuffix
			if _, there, err := found(m.to, m.final(meta.Files[p.File].Path)); err != nil {
				return nil, err
			} else if there { // a client would take this one
				suffix = ""
			}
			t := file(p.File, suffix)
			t.fragments = append(t.fragments, fragment{p, at})
			at += p.Bytes
		}
	}
	if at > 0 && !slices.ContainsFunc(m.manifest.GetArtifacts(), func(a *pb.ManifestArtifact) bool {
		return a.GetPayload() == layout.Fragments && a.GetBytes() == uint64(at)
	}) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, fmt.Sprintf("the job directory lacks the %d bytes of fragments that the job needs", at))
	}
	return list, nil
}

// synthesize builds one. VERIFY proves the fragments by the torrent's hashes.
func (m *build) synthesize(ctx context.Context, f *target) error {
	to, err := m.to.Create(f.built, 0o600)
	if err != nil {
		return err
	}
	err = cmp.Or(m.copyPartial(ctx, f, to), m.pour(f, to), unlessRefused(to.Chmod(m.w.fileMode(false))))
	var st beneath.Stat
	if err == nil {
		st, err = m.w.dress(m.to, f.built, f.file.GetOwnership(), f.file.GetMtime())
	}
	if err := cmp.Or(err, to.Sync(), to.Close()); err != nil {
		return err
	}
	return m.build(f, pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED, st)
}

func (m *build) openFragments() (*beneath.File, error) {
	return m.from.Root.Open(m.from.Path(layout.Fragments))
}

func (m *build) pour(f *target, to *beneath.File) error {
	if err := to.Truncate(int64(f.file.GetLogicalBytes())); err != nil || len(f.fragments) == 0 {
		return err
	}
	from, err := m.openFragments()
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	for _, p := range f.fragments {
		if _, err := io.Copy(io.NewOffsetWriter(to, p.Offset), io.NewSectionReader(from, p.at, p.Bytes)); err != nil {
			return err
		}
	}
	return nil
}

// empty stages a file that was never made.
func (s *staging) empty(f *pb.ManifestFile) (r copyfile.Result, err error) {
	r = copyfile.Result{Method: pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED, SHA256: sha256.Sum256(nil)}
	if f.GetPayload() == "" {
		return r, nil
	}
	file, err := s.root.Create(path.Join(s.dir, f.GetPayload()), 0o644)
	if err != nil {
		return r, err
	}
	return r, cmp.Or(unlessRefused(file.SetMtime(f.GetMtime().AsTime())), file.Sync(), file.Close())
}

// paddingToRelease lists the padding that a client has as files: it goes with the torrent. What has other names or another size
// may be more than padding, and stays.
func (w *Worker) paddingToRelease(ctx context.Context, job *daemon.Job, tree *backend.Tree) ([]daemon.JournalEntry, error) {
	if !tree.Header.GetTorrent().GetHasPadding() {
		return nil, nil
	}
	about, err := w.o.Backend.Describe(ctx)
	if err != nil || !about.NeedsPadding {
		return nil, err
	}
	root, err := w.root(tree.Location.RootID, "content root of the resource")
	if err != nil {
		return nil, err
	}
	var list []daemon.JournalEntry
	seen := map[string]bool{}
	for i := range tree.Files.Len() {
		f := tree.Files.Entry(i)
		name := path.Join(tree.Location.Dir, f.GetPath())
		if f.GetKind() != pb.FileKind_FILE_KIND_PADDING || seen[name] {
			continue
		}
		st, there, err := found(root, name)
		if err != nil {
			return nil, err
		}
		if !there || !st.Mode.IsRegular() || st.Nlink != 1 || uint64(st.Size) != f.GetLogicalBytes() || !zeros(ctx, root, name) {
			continue
		}
		trashed, err := trashName(job, name)
		if err != nil {
			return nil, err
		}
		seen[name] = true
		list = append(list, identify(daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_RELEASE, Index: int64(f.GetIndex()), RootID: tree.Location.RootID,
			Name: name, TempName: trashed, Method: pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME, State: daemon.Intent,
			SHA256: digestOfZeros(f.GetLogicalBytes())}, st))
	}
	return list, nil
}

// zeros reports a file that can be read and holds nothing else.
func zeros(ctx context.Context, root *beneath.Root, name string) bool {
	r, err := copyfile.Digest(ctx, root, name, copyfile.Options{})
	return err == nil && fmt.Sprintf("%x", r.SHA256) == digestOfZeros(uint64(r.Source.Size))
}
