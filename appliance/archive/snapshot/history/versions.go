package history

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/kit/input"
)

// backwards visits the records from the newest on, each with the snapshot that follows it. That is nil for the newest, and for deleted
// files. Comparing the two reads no page that they share, so a year costs what has changed in it.
func (h *History) backwards(visit func(r, next *Record) error) error {
	records := slices.Concat(h.Snapshots, h.orphans)
	slices.SortFunc(records, func(a, b *Record) int { return cmp.Compare(b.Number, a.Number) })
	var next *Record
	for _, r := range records {
		var err error
		if r.Deleted {
			err = visit(r, nil)
		} else if err = visit(r, next); err == nil {
			next = r
		}
		if err := h.tolerate(err); err != nil {
			return err
		}
	}
	return nil
}

// versions lists the contents that the files at or below a path have had. A file that was only renamed there is no old version.
func (c *query) versions() error {
	var rows []*row
	later := map[string]*row{}
	err := c.backwards(func(r, next *Record) error {
		isNewest := next == nil && !r.Deleted
		if isNewest && !c.q.GetWithNewest() {
			return nil
		}
		until := c.until(r, next)
		return c.changes(c.r.Path, r, next, func(d change) {
			if d.Was == nil || isDir(d.Was) || sameContent(d.Was, d.Is) {
				return
			}
			v := &row{path: d.Path, entry: *d.Was, in: r, until: until}
			switch l := later[d.Path]; {
			case isNewest:
			case l != nil && l.in.Deleted && sameContent(&l.entry, d.Was):
				return // a snapshot may have the last version of a deleted file too
			case d.Is == nil && (l == nil || !l.in.Deleted || r.Deleted) || isDir(d.Is):
				v.change = removed
			default:
				v.change = changed
			}
			rows, later[d.Path] = append(rows, v), v
		})
	})
	c.addSorted(rows)
	return err
}

// until is the last whole second that selects a record, or else its own time. It is zero for the newest snapshot.
func (h *History) until(r, next *Record) time.Time {
	if r.Deleted {
		return r.AsOf
	} else if next == nil {
		return time.Time{}
	}
	if last := next.Time.Truncate(time.Second).Add(-time.Second); h.At(last) == r {
		return last
	}
	return r.AsOf
}

// search lists each path once, as the last record has it. Its name has all the words; a word with a slash is looked for in the path.
func (c *query) search() error {
	words := strings.Fields(input.Fold(c.q.GetWords()))
	matches := func(spelled string) bool {
		name := input.Fold(pathrule.Raw(path.Base(spelled)))
		return !slices.ContainsFunc(words, func(word string) bool {
			if strings.Contains(word, "/") {
				return !strings.Contains(input.Fold(pathrule.Raw(spelled)), word)
			}
			return !strings.Contains(name, word)
		})
	}
	found := map[string]*row{}
	err := c.backwards(func(r, next *Record) error {
		return c.diff(c.r.Path, r, next, func(d snapshot.Change) {
			if d.Was == nil || found[d.Path] != nil || !matches(d.Path) {
				return
			}
			if found[d.Path] = (&row{path: d.Path, entry: *d.Was, in: r}); next != nil || r.Deleted {
				found[d.Path].change = removed
			}
		})
	})
	c.addSorted(slices.Collect(maps.Values(found)))
	return err
}
