package folder

import (
	"fmt"
	"path"
	"strings"
	"time"

	"signalbox/appliance/kit/human"
)

// maxNamed is how many files of a group are named.
const maxNamed = 5

// Group is some files of which the same is true.
type Group struct {
	Count int      `json:"count"`
	Bytes uint64   `json:"bytes,omitempty"`
	First []string `json:"first,omitempty"` // below the folder's top; a reason may follow in parentheses
}

// Add counts a file.
func (g *Group) Add(name string, size uint64) {
	g.Count++
	g.Bytes += size
	if len(g.First) < maxNamed {
		g.First = append(g.First, name)
	}
}

// Text counts the files and names the first, as in "3 files (photos/a.jpg, photos/b.jpg and 1 more)".
func (g Group) Text(top string) string {
	return fmt.Sprintf("%s (%s)", human.Count(g.Count, "file"), g.Names(top))
}

// Names is Text without the count, as in "photos/a.jpg, photos/b.jpg and 1 more".
func (g Group) Names(top string) string {
	const shown = 2
	var names []string
	for _, name := range g.First[:min(len(g.First), shown)] {
		names = append(names, path.Join(top, name))
	}
	list := strings.Join(names, ", ")
	if g.Count > len(names) {
		list += fmt.Sprintf(" and %d more", g.Count-len(names))
	}
	return list
}

// Difference is how a copy stands to its source. It is stored as JSON.
type Difference struct {
	Same int `json:"same,omitempty"`

	// The source's files that keep the copy from counting.
	Missing   Group `json:"missing,omitzero"`
	Conflicts Group `json:"conflicts,omitzero"` // it has another version
	Reused    Group `json:"reused,omitzero"`    // it has an evicted file of that name
	Blocked   Group `json:"blocked,omitzero"`   // it has something of that name that its daemon cannot read

	// The source's entries that are exceptions: the copy counts without them.
	Ignored Group `json:"ignored,omitzero"`
	Skipped Group `json:"skipped,omitzero"` // the source's daemon cannot copy them
	Unfit   Group `json:"unfit,omitzero"`   // the copy's file system cannot store them

	// Unreadable are those of the skipped entries that the source's daemon is denied, or that its disk fails to read.
	Unreadable Group `json:"unreadable,omitzero"`
	// Busy are those of the skipped files that are being written. BusySince is since when the copy has lacked such files.
	Busy      Group     `json:"busy,omitzero"`
	BusySince time.Time `json:"busy_since,omitzero"`

	// What only the copy has.
	Evicted Group `json:"evicted,omitzero"`
	Extra   Group `json:"extra,omitzero"`
	Litter  Group `json:"litter,omitzero"`

	// Adopted is that of the history after the comparison.
	Adopted bool `json:"adopted,omitempty"`
	// Blind: a tree lacks digests, so nothing else is known.
	Blind bool `json:"blind,omitempty"`
}

// Lacking counts the source's files that keep the copy from counting.
func (d *Difference) Lacking() int {
	return d.Missing.Count + d.Conflicts.Count + d.Reused.Count + d.Blocked.Count
}

// Holds reports whether the copy has every file of the source intact, but for the exceptions.
func (d *Difference) Holds() bool { return !d.Blind && d.Lacking() == 0 && d.Same > 0 }

// Pointless reports a source that has nothing but exceptions.
func (d *Difference) Pointless() bool { return !d.Blind && d.Lacking() == 0 && d.Same == 0 }

// Others counts the files that only the copy has, without litter.
func (d *Difference) Others() int { return d.Evicted.Count + d.Extra.Count }

// Lack says what the copy lacks, as in "lacks 1 file (photos/a.jpg)".
func (d *Difference) Lack(top string) string {
	return describe(top, " and ", clause{d.Missing, "lacks %s"},
		clause{d.Conflicts, "has other content in %s"}, clause{d.Reused, "has evicted files under the names of %s"},
		clause{d.Blocked, "cannot read what it has under the names of %s"})
}

// Exceptions names the source's entries that the copy at a daemon counts without; "" if there are none. Litter is not worth a word.
func (d *Difference) Exceptions(top, daemon string) string {
	return describe(top, "; ", clause{d.Skipped, "not copied: %s"},
		clause{d.Unfit, percent(daemon) + " cannot store %s"}, clause{d.Ignored, "ignored: %s"})
}

// Gaps names what a restore from the copy does not bring back as the source last had it; "" if there is nothing.
func (d *Difference) Gaps(top string) string {
	gaps := describe(top, " and ", clause{d.Skipped, "has an old version or none of %s"}, clause{d.Unfit, "could not store %s"})
	if gaps != "" && d.Lacking() > 0 {
		gaps = " and " + gaps
	}
	return d.Lack(top) + gaps
}

// Additions names what only the copy at a daemon has.
func (d *Difference) Additions(top, daemon string) string {
	return describe(top, "; ", clause{d.Extra, "only at " + percent(daemon) + ": %s"})
}

func percent(text string) string { return strings.ReplaceAll(text, "%", "%%") }

type clause struct {
	files  Group
	format string
}

func describe(top, separator string, clauses ...clause) string {
	var parts []string
	for _, c := range clauses {
		if c.files.Count > 0 {
			parts = append(parts, fmt.Sprintf(c.format, c.files.Text(top)))
		}
	}
	return strings.Join(parts, separator)
}
