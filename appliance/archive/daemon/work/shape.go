package work

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// shapeProof compares what was published with what a manifest says beyond the bytes of its files.
type shapeProof struct {
	w       *Worker
	job     *daemon.Job
	root    *beneath.Root
	known   entries                 // of MATERIALIZE
	linked  map[linkedAs]linkedName // the first name of each inode that MATERIALIZE left with several
	samples map[sampleOf]beneath.Stat
}

type linkedAs struct {
	group uint32
	inode uint64
}

type linkedName struct {
	name string
	st   beneath.Stat
}

type sampleOf struct {
	kind           fs.FileMode
	mode, uid, gid uint32
	seconds        int64
}

// proveShape checks that every directory and link is there, and that what the job made has its mode, owner and time. The times
// of directories are no part of it: any program that puts a thumbnail beside a new file changes them.
func (w *Worker) proveShape(ctx context.Context, job *daemon.Job, root *beneath.Root, m *pb.TransferManifest, final func(string) string) error {
	if job.Definition.GetTree() == nil {
		return nil
	}
	known, err := load(ctx, job, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil {
		return err
	}
	p := &shapeProof{w, job, root, known, map[linkedAs]linkedName{}, map[sampleOf]beneath.Stat{}}
	if err := p.directories(ctx, m.GetDirectories()); err != nil {
		return err
	}
	adopted := map[uint32]bool{} // link groups whose inode was there before the job
	for _, f := range m.GetFiles() {
		if f.GetLinkGroup() != 0 && !p.made(final(f.GetPath())) {
			adopted[f.GetLinkGroup()] = true
		}
	}
	for _, f := range m.GetFiles() {
		if err := ctx.Err(); err != nil {
			return err
		}
		// A present file that the job has made is a link to another torrent's, whose attributes it keeps.
		if err := p.file(final(f.GetPath()), f, adopted[f.GetLinkGroup()] || f.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET); err != nil {
			return err
		}
	}
	return nil
}

func misshapen(name, format string, args ...any) error {
	return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, name+" "+fmt.Sprintf(format, args...)+
		"; find out what changes files at the destination, then create the job again", "path", name)
}

func (p *shapeProof) made(name string) bool {
	e := p.known[name]
	return inForce(e) && e.Method != pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT
}

// refreshed reports a name that must have the source's attributes after a refresh, because the daemon may change it.
func (p *shapeProof) refreshed(st beneath.Stat) bool {
	return mirrors(p.job) && p.w.owns(st)
}

func (p *shapeProof) stat(name string, kind fs.FileMode, what string) (beneath.Stat, error) {
	st, there, err := found(p.root, name)
	if err == nil && (!there || st.Mode.Type() != kind) {
		err = misshapen(name, "is missing, or is not a %s", what)
	}
	return st, err
}

func (p *shapeProof) directories(ctx context.Context, dirs []*pb.ManifestDirectory) error {
	seen := map[uint64]bool{} // where letter case does not count, two may be one, with the attributes of the first
	for _, d := range dirs {
		if err := ctx.Err(); err != nil {
			return err
		}
		name := finalName(p.job, d.GetPath())
		st, err := p.stat(name, fs.ModeDir, "directory")
		if err == nil && (p.made(name) && p.known[name].Inode == st.Ino || p.refreshed(st)) && !seen[st.Ino] {
			err = p.attributes(name, st, d.GetOwnership(), nil)
		}
		if err != nil {
			return err
		}
		seen[st.Ino] = true
	}
	return nil
}

func (p *shapeProof) file(name string, f *pb.ManifestFile, adopted bool) error {
	if f.GetAction() == pb.DeltaAction_DELTA_ACTION_OMIT || f.GetKind() == pb.FileKind_FILE_KIND_PADDING {
		return nil
	}
	check := p.regular
	if f.GetKind() == pb.FileKind_FILE_KIND_SYMLINK {
		check = p.symlink
	}
	st, err := check(name, f)
	if err != nil || f.GetOwnership() == nil || adopted || !p.made(name) {
		return err
	}
	return p.attributes(name, st, f.GetOwnership(), f.GetMtime())
}

func (p *shapeProof) symlink(name string, f *pb.ManifestFile) (beneath.Stat, error) {
	st, err := p.stat(name, fs.ModeSymlink, "symbolic link")
	if err != nil {
		return st, err
	}
	text, err := p.root.Readlink(name)
	if err == nil && text != linkText(f) {
		err = misshapen(name, "leads to %s and must lead to %s", text, linkText(f))
	}
	return st, err
}

// regular compares the names of a link group with each other and not with the journal: a new mount may number them anew.
func (p *shapeProof) regular(name string, f *pb.ManifestFile) (beneath.Stat, error) {
	st, err := p.stat(name, 0, "regular file")
	key := linkedAs{f.GetLinkGroup(), p.known[name].Inode}
	if err != nil || key.group == 0 || key.inode == 0 {
		return st, err
	}
	if first, ok := p.linked[key]; !ok {
		p.linked[key] = linkedName{name, st}
	} else if !st.SameFile(first.st) {
		return st, misshapen(name, "is no longer a hard link to %s", first.name)
	}
	return st, nil
}

// coarsestTime is by how much a file system may round a time that it is given: FAT does.
const coarsestTime = 2 * time.Second

// attributes takes a difference for a fault only if a sample shows that the file system could have kept that attribute.
func (p *shapeProof) attributes(name string, st beneath.Stat, source *pb.Ownership, mtime *timestamppb.Timestamp) error {
	onTime := func(st beneath.Stat) bool {
		return mtime == nil || st.Mtime().Sub(mtime.AsTime()).Abs() <= coarsestTime
	}
	if onTime(st) {
		if p.w.dressed(st, source) {
			return nil
		}
		mtime = nil // so that many files share a sample
	}
	have, want, err := p.w.xattrsFor(p.root, name, st, source)
	if err != nil {
		return err
	}
	sample, err := p.sample(st.Mode.Type(), source, mtime)
	uid, gid := p.w.ownerFor(st, source)
	switch mode := p.w.modeFor(st, source); {
	case err != nil:
		return err
	case !p.made(name) && st.UID != sample.UID && sample.UID != uid: // another user's, on a share that knows no privileges
	case st.UID != uid && sample.UID == uid, st.GID != gid && sample.GID == gid:
		return misshapen(name, "belongs to %d:%d and must belong to %d:%d", st.UID, st.GID, uid, gid)
	case modeOf(st) != mode && modeOf(sample) == mode && (st.GID == sample.GID || st.Mode.Perm() != mode.Perm()) && // set-group-ID depends on the group
		have.Narrow(modeOf(st)) != want.Narrow(mode): // only one of the two may have an ACL
		return misshapen(name, "has mode %04o and must have %04o", st.UnixMode&0o7777, sample.UnixMode&0o7777)
	case !onTime(st) && onTime(sample):
		return misshapen(name, "has the time %s and must have %s", st.Mtime().Format(timeForm), mtime.AsTime().Format(timeForm))
	}
	return nil
}

// sample tells what becomes of these attributes here, by giving them to a new name in the work area.
func (p *shapeProof) sample(kind fs.FileMode, source *pb.Ownership, mtime *timestamppb.Timestamp) (st beneath.Stat, err error) {
	key := sampleOf{kind, source.GetMode(), source.GetUid(), source.GetGid(), mtime.GetSeconds()}
	if st, ok := p.samples[key]; ok {
		return st, nil
	}
	name, remove := path.Join(layout.WorkDir(p.job.ID.String()), "sample-"+uuid.NewString()), p.root.Unlink
	switch kind {
	case fs.ModeDir:
		err, remove = p.root.Mkdir(name, p.w.dirMode()), p.root.Rmdir
	case fs.ModeSymlink:
		err = p.root.Symlink("nowhere", name)
	default:
		var f *beneath.File
		if f, err = p.root.Create(name, 0o600); err == nil {
			err = f.Close()
		}
	}
	if err != nil {
		return st, err
	}
	st, err = p.w.dress(p.root, name, source, mtime)
	p.samples[key] = st
	return st, errors.Join(err, remove(name))
}

// stillInShape repeats the proof before the commit: the content revision covers neither directories nor attributes.
func (w *Worker) stillInShape(ctx context.Context, job *daemon.Job, manifestSHA256 string) error {
	if job.Definition.GetTree() == nil || job.Definition.GetOperation() != pb.JobOperation_JOB_OPERATION_TRANSFER {
		return nil
	}
	receive, err := w.receivedFrom(ctx, job)
	if err != nil {
		return err
	}
	dir, got, err := w.transferred(ctx, receive, job, manifestSHA256)
	if err != nil {
		return err
	}
	to, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	_, meta, err := readMetainfo(receive, dir, got.Manifest)
	if err != nil {
		return err
	}
	final, err := w.finalNames(ctx, job, got.Manifest, meta)
	if err != nil {
		return err
	}
	return w.proveShape(ctx, job, to, got.Manifest, final)
}
