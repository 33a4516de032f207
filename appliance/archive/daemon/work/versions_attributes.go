package work

import (
	"context"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/versions"
)

// formerNames has attributes by the path below a folder's top.
type formerNames map[string]*versions.Attributes

// logAttributes adds to a log what the journal has kept for a rollback, as far as it differs from the tree that the job leaves.
func logAttributes(ctx context.Context, job *daemon.Job, tree *backend.Tree, l *versions.Log) error {
	dirs, files, err := formerNamesOf(ctx, job, l.Folder)
	if err != nil {
		return err
	}
	for i := 0; tree.Others != nil && i < tree.Others.Len(); i++ {
		dirs.dropUnchanged(tree.Others.Entry(i))
	}
	if len(files) > 0 {
		files.addLinks(tree.Files)
		for i := range tree.Files.Len() {
			files.dropUnchanged(tree.Files.Entry(i))
		}
		for _, c := range l.Changes { // what has this name now did not have it before
			delete(files, c.Path)
		}
		if err := files.addRetiredLinks(ctx, job, l.Folder); err != nil {
			return err
		}
	}
	l.Directories, l.Files = versions.Formers(dirs).Sorted(), versions.Formers(files).Sorted()
	return nil
}

// formerNamesOf reads the journal. A directory that the job has made has no attributes.
func formerNamesOf(ctx context.Context, job *daemon.Job, top string) (dirs, files formerNames, err error) {
	dirs, files = formerNames{}, formerNames{}
	var made []string
	retired := map[string]bool{}
	err = job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		below, inside := strings.CutPrefix(e.Name+"/", top+"/")
		if !inside || e.Index != thing || !inForce(e) {
			return true
		}
		below = strings.TrimSuffix(below, "/")
		switch was, _ := formerIn(e); {
		case e.Step == reinstatedStep, e.Step == pb.JobStep_JOB_STEP_MATERIALIZE && string(e.Detail) == isDir:
			made = append(made, below)
		case e.Step == retiredStep:
			retired[below] = true
		case e.Step != formerStep || was.mtime == nil:
		case was.dir:
			dirs[below] = was.attributes()
		default:
			files[below] = was.attributes()
		}
		return true
	}, pb.JobStep_JOB_STEP_MATERIALIZE, retiredStep, formerStep, reinstatedStep)
	for _, below := range made {
		if !retired[below] { // after a restart, the job has also journaled the attributes of its own directories
			dirs[below] = nil
		}
	}
	return dirs, files, err
}

func (f former) attributes() *versions.Attributes {
	mode := uint32(f.mode.Perm())
	for flag, bit := range map[fs.FileMode]uint32{fs.ModeSetuid: unix.S_ISUID, fs.ModeSetgid: unix.S_ISGID, fs.ModeSticky: unix.S_ISVTX} {
		if f.mode&flag != 0 {
			mode |= bit
		}
	}
	return &versions.Attributes{Mode: mode, UID: uint32(f.uid), GID: uint32(f.gid), Mtime: f.mtime.UTC(),
		ACLBits: uint32(f.mode &^ f.xattrs.Narrow(f.mode))}
}

// addLinks completes the names of each file, of which the journal has only one.
func (all formerNames) addLinks(files backend.FileList) {
	byGroup, names := map[uint32]*versions.Attributes{}, map[uint32][]string{}
	for i := range files.Len() {
		f := files.Entry(i)
		group, below := f.GetLinkGroup(), folder.Below(f.GetPath())
		if group == 0 {
			continue
		}
		names[group] = append(names[group], below)
		if all[below] != nil {
			byGroup[group] = all[below]
		}
	}
	for group, was := range byGroup {
		for _, below := range names[group] {
			all[below] = was
		}
	}
}

// addRetiredLinks adds the old versions that have got new attributes in the trash, through a name that stayed.
func (all formerNames) addRetiredLinks(ctx context.Context, job *daemon.Job, top string) error {
	changed, err := formers(ctx, job, formerStep, false)
	if err != nil {
		return err
	}
	byInode := map[uint64]*versions.Attributes{}
	for _, e := range changed {
		if was, _ := formerIn(e); was.mtime != nil {
			byInode[e.Inode] = was.attributes()
		}
	}
	return job.Journal.List(ctx, func(e daemon.JournalEntry) bool {
		if below, inside := strings.CutPrefix(e.Name, top+"/"); inside && e.Index != thing && inForce(e) && byInode[e.Inode] != nil {
			all[below] = byInode[e.Inode]
		}
		return true
	}, retiredStep)
}

func (all formerNames) dropUnchanged(now *pb.FileEntry) {
	below, o := folder.Below(now.GetPath()), now.GetOwnership()
	was := all[below]
	if was == nil || now.GetKind() == pb.FileKind_FILE_KIND_UNCARRIED {
		return
	}
	if was.ACLBits == 0 && was.Mode == o.GetMode() && was.UID == o.GetUid() && was.GID == o.GetGid() && was.Mtime.Equal(now.GetMtime().AsTime()) {
		delete(all, below)
	}
}
