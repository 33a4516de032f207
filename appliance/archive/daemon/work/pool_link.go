package work

import (
	"context"
	"path"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// By default, mergerfs links a file only into a directory that the file's disk has. So such a link may have to bypass the work
// area, and its new directories must be made on that disk.

// deferLink leaves it to publishFile to link a file to its twin, if a pool has refused that link in the work area.
func (m *build) deferLink(f *target, refusal error) bool {
	if f.deferred = f.twin != "" && beneath.IsCrossDevice(refusal) && m.splitPool; f.deferred {
		f.entry.Method, f.entry.State = pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, daemon.Built
	}
	return f.deferred
}

// largestLinks maps each directory to the largest file below it that has a twin. That file decides the directory's disk.
func (m *build) largestLinks() map[string]*target {
	links := map[string]*target{}
	for _, f := range m.files {
		for dir := path.Dir(f.final); m.splitPool && f.twin != "" && dir != "."; dir = path.Dir(dir) {
			if other := links[dir]; other == nil || other.file.GetLogicalBytes() < f.file.GetLogicalBytes() {
				links[dir] = f
			}
		}
	}
	return links
}

// dirForLink tries to make a directory on the disk that a link below it needs. A pool makes a directory on a disk that has its
// parent, and a rename keeps it there. f may be nil.
func (m *build) dirForLink(ctx context.Context, name string, f *target) (made bool, err error) {
	if _, own := m.made[path.Dir(name)]; f == nil || own { // a parent that the job made is on one disk only
		return false, nil
	}
	near := f.built // the work area is on that disk, unless the link was refused there
	if f.deferred {
		near = f.twin
	}
	parent := path.Dir(near)
	before, err := m.to.Lstat(parent)
	if err != nil {
		return false, err
	}
	temp := daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_MATERIALIZE, Index: thing, RootID: m.toID, Name: moveTemp(m.job, near) + "-dir", State: daemon.Intent,
		Detail: []byte(isTree)}
	if err := m.job.Journal.Put(ctx, temp); err != nil {
		return false, err
	}
	if err := m.to.Mkdir(temp.Name, usable); err != nil && !isTaken(err) {
		return false, nil // the twin's directory may be read-only, or its disk full
	}
	made = m.to.RenameEmptyDir(temp.Name, name) == nil
	if err := m.w.dropTree(ctx, m.to, temp); err != nil {
		return false, err
	}
	return made, setTime(m.to, parent, beneath.Stat{}, timestamppb.New(before.Mtime()))
}
