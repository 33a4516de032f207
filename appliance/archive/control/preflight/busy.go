package preflight

import (
	"signalbox/appliance/archive/files/folder"
)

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
