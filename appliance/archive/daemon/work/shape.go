package work

import (
	"cmp"
	"context"
	"io/fs"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// proveShape checks what has no bytes to read: every directory of the manifest is there, and every symbolic link has its text.
func proveShape(ctx context.Context, job *daemon.Job, root *beneath.Root, m *pb.TransferManifest, final func(string) string) error {
	stands := func(name string, kind fs.FileMode, what string) error {
		st, there, err := found(root, name)
		if err == nil && (!there || st.Mode.Type() != kind) {
			return misshapen(name, "is missing, or is not a "+what)
		}
		return cmp.Or(err, ctx.Err())
	}
	for _, d := range m.GetDirectories() {
		if err := stands(finalName(job, d.GetPath()), fs.ModeDir, "directory"); err != nil {
			return err
		}
	}
	for _, f := range m.GetFiles() {
		if f.GetKind() != pb.FileKind_FILE_KIND_SYMLINK || f.GetAction() == pb.DeltaAction_DELTA_ACTION_OMIT {
			continue
		}
		name := final(f.GetPath())
		if err := stands(name, fs.ModeSymlink, "symbolic link"); err != nil {
			return err
		}
		if text, err := root.Readlink(name); err != nil || text != linkText(f) {
			return cmp.Or(err, misshapen(name, "leads to "+text+" and must lead to "+linkText(f)))
		}
	}
	return nil
}

func misshapen(name, how string) error {
	return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, name+" "+how+"; find out what changes files at the destination, then create "+
		"the job again", "path", name)
}
