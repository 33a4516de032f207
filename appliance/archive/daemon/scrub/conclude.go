package scrub

import (
	"context"
	"errors"
	"maps"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/store"
)

// errNoStats is that of a scrub which an earlier version began.
var errNoStats = errors.New("the files were not noted when the scrub began")

// conclude ends a scrub that has been through all files.
func (p *pass) conclude(reading context.Context) error {
	a := p.access(p.storing)
	if p.rotten() {
		rotten, err := a.filter(p.record, func(f *file) bool { return archive.IsRot(p.Findings[f.Path].Kind) })
		if err != nil {
			return err
		}
		p.findLinks(reading, rotten)
	}
	// A long scrub does not see a write into a file that it has passed.
	d, err := p.compare(p.Root, p.asBegun(a))
	switch {
	case errors.Is(err, errNoStats):
		d, err = difference{}, nil
	case err != nil:
	case !p.Place.Spoilt:
		p.storeRead = func(tx *store.Tx) error { return p.putReading(tx, d) }
	case d.state == asRead:
		err = p.noteFindings()
	}
	if err != nil {
		return err
	}
	maps.DeleteFunc(p.Findings, func(_ string, f finding) bool { return f.Earlier })
	// An edit of a plain tree that was there at the beginning is part of the identity, and its bytes were read like all others.
	if !p.Place.Spoilt && d.state != changed && !p.Partial {
		p.ReadAt = p.Place.Began
	}
	p.Place, p.EndedAt = nil, p.o.Clock.Now()
	return nil
}

// asBegun gives the files as they were when the scrub began.
func (c *record) asBegun(a access) readFiles {
	return func(do func(readFile) error) error {
		return a.parts(c)(func(p part) error {
			slices.SortFunc(p.files, byPath)
			for _, f := range p.files {
				if f.Size == 0 || c.plain() && isLitter(f.Path) {
					continue
				}
				if f.Began == (fileStat{}) {
					return errNoStats
				}
				if err := do(readFile{f.Path, f.Disk, f.Began}); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// putReading stores the files as read, with how they differ already.
func (p *pass) putReading(tx *store.Tx, d difference) error {
	r, err := selectReading(tx, p.id)
	if err != nil {
		return err
	}
	r.Sent = r.Sent || p.Sent
	r.renew(backend.Location{RootID: p.Root, Dir: p.Dir}, p.Selection, !p.Partial, d)
	if err := p.storeReading(tx, r); err != nil {
		return err
	}
	m := accessIn(tx).merge(r)
	if err := p.asBegun(accessIn(tx))(func(f readFile) error {
		if _, _, err := m.advance(f.path); err != nil {
			return err
		}
		m.keep(f)
		return putReadFiles(tx, r)
	}); err != nil {
		return err
	}
	if err := m.end(); err != nil {
		return err
	}
	return putReadFiles(tx, r)
}

// noteFindings keeps files in which the scrub has found a fault from being queued again as they are.
func (p *pass) noteFindings() error {
	_, err := p.revise(p.storing, p.id, func(r *reading) (bool, error) {
		d, err := p.compare(r.Root, p.access(p.storing).readFiles(r.id))
		if err == nil && d.state != asRead {
			r.Queued, r.due = d.digest, false
		}
		return false, err
	})
	return err
}
