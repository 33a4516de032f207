package preflight

import (
	"context"
	"fmt"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
)

const (
	// busyPatience is how long a restore waits for a file that was just written. A daemon sets that aside for a minute.
	busyPatience = 80 * time.Second
	busyPause    = 10 * time.Second
	// busyFileKey is the detail that names the file.
	busyFileKey = "busy_file"
)

// captured reports an entry that describes an earlier state of a file in use.
func (f *File) captured() bool { return f.extra().Note == folder.NoteCaptured }

// databaseOf finds the file whose WAL, journal or shared memory an entry is by its name; nil if there is none of whole pages.
func databaseOf(f *File, in *paths) *File {
	const smallestPage = 512
	name, ok := folder.DatabaseOf(f.Path)
	if !ok || f.Kind != kindRegular {
		return nil
	}
	database := in.get(name)
	if database == nil || database.Logical == 0 || database.Logical%smallestPage != 0 {
		return nil
	}
	return database
}

// omitWholeDatabases leaves out all parts of a database if one is left out.
func (f *Facts) omitWholeDatabases() {
	if len(f.leftOut) == 0 || !f.SourceTree.plain() {
		return
	}
	source := f.SourceTree.byPath()
	for range 2 { // from a companion to its database, and from there to the others
		for s := range f.requestedFiles {
			database := databaseOf(s, source)
			if database == nil {
				continue
			}
			if why, out := f.leftOut[s.Index]; out {
				f.leftOut[database.Index] = why
			} else if why, out := f.leftOut[database.Index]; out {
				f.leftOut[s.Index] = why
			}
		}
	}
}

const stopWriter = "stop the program that writes to it, and try again a minute later"

// isBusy reports a file that its daemon has set aside because it keeps changing.
func (f *File) isBusy() bool { return f.extra().Busy }

// checkBusyFiles refuses a restore that has to replace or delete a file which the daemon has set aside. Without that file, the folder
// would be half restored.
func checkBusyFiles(f *Facts) *pb.ErrorDetail {
	c := f.compared
	if !f.AsOf || !f.Refresh || c == nil {
		return nil
	}
	for t := range c.tree.entries {
		if t.isBusy() && c.wouldRetire(f, t, f.SourceTree.byPath()) {
			return failure(pb.ErrorCode_ERROR_CODE_BUSY, stopWriter,
				fmt.Sprintf("%s keeps changing at daemon %s, so nothing in its folder is restored", quote(t.Path), f.Target.Name), busyFileKey, t.Path)
		}
	}
	return nil
}

// collectPatiently is collect, repeated while such a file may come to rest.
func (p *collector) collectPatiently(ctx context.Context, o order) (*Facts, *pb.ErrorDetail, error) {
	for waited := time.Duration(0); ; waited += busyPause {
		f, detail, err := p.collect(ctx, o)
		if err != nil || detail.GetDetails()[busyFileKey] == "" || waited >= busyPatience {
			return f, detail, err
		}
		p.close() // others may load their large trees meanwhile
		if err := p.rest(ctx, busyPause); err != nil {
			return f, nil, err
		}
	}
}
