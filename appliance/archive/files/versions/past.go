package versions

import (
	"context"
	"path"
	"time"

	"signalbox/appliance/archive/files/beneath"
)

// Past is how a folder differed at some time from what it is now. Its keys are paths below the folder's top.
type Past struct {
	// First is the log that made the folder, if that came later.
	First *Log
	// Changes are what has happened to each file since, the oldest first. The first says what the path was at that time.
	Changes map[string][]Version
	// Files has the attributes of those that have got others in place.
	Files map[string]*Attributes
	// Directories has those that were made, changed or removed since; nil for one that did not exist.
	Directories map[string]*Attributes

	// UnknownBefore is the time of the last later log that is not complete; zero if all are.
	UnknownBefore time.Time
	// Trashed are the directories that the trash of such a log still has. They existed, with unknown attributes.
	Trashed map[string]bool
}

// AsOf reads the logs after a time. The first that names a path decides about it.
func AsOf(ctx context.Context, root *beneath.Root, logs []*Log, at time.Time) (*Past, error) {
	p := &Past{Changes: map[string][]Version{}, Files: map[string]*Attributes{}, Directories: map[string]*Attributes{}, Trashed: map[string]bool{}}
	for _, l := range logs {
		if !l.At.After(at) {
			continue
		}
		p.add(l)
		if l.Complete || len(l.Changes) == 0 {
			continue
		}
		p.UnknownBefore = l.At
		if err := p.addTrashed(ctx, root, l, ""); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *Past) add(l *Log) {
	if l.First {
		p.First = l
	}
	for _, f := range l.Files {
		if p.Files[f.Path] == nil && p.Changes[f.Path] == nil { // otherwise it is about a later version
			p.Files[f.Path] = f.Was
		}
	}
	for _, c := range l.Changes {
		if c.Kind != Repaired {
			p.Changes[c.Path] = append(p.Changes[c.Path], Version{c, l})
		}
	}
	for _, d := range l.Directories {
		if _, decided := p.Directories[d.Path]; !decided {
			p.Directories[d.Path] = d.Was
		}
	}
}

// Decides reports whether the logs say what an entry was. A nil Past, which is the present, decides nothing.
func (p *Past) Decides(e *Entry) bool {
	switch {
	case p == nil:
		return false
	case e.IsDir():
		_, logged := p.Directories[e.Path]
		return logged || p.Trashed[e.Path]
	}
	return p.Changes[e.Path] != nil
}

// Attributes are those that a file had, if a job has changed them in place since; otherwise nil.
func (p *Past) Attributes(e *Entry) *Attributes {
	if p == nil || e.IsDir() {
		return nil
	}
	return p.Files[e.Path]
}

// addTrashed finds the empty directories too: a refresh has always made one in its trash for each that it removed.
func (p *Past) addTrashed(ctx context.Context, root *beneath.Root, l *Log, below string) error {
	name := l.Trashed(Change{Path: below})
	st, err := root.Lstat(name)
	if beneath.IsNotFound(err) || err == nil && !st.Mode.IsDir() {
		return nil
	}
	if err != nil {
		return err
	}
	if _, decided := p.Directories[below]; !decided {
		p.Trashed[below] = true
	}
	return root.ReadDir(name, func(e beneath.Entry) error {
		if err := ctx.Err(); err != nil || !e.Type.IsDir() {
			return err
		}
		return p.addTrashed(ctx, root, l, path.Join(below, e.Name))
	})
}
