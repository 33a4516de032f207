package batch

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// Agreed is what the preview of a batch said of one item.
type Agreed struct {
	Code      string           `json:"code,omitempty"` // of its refusal
	SourceRev string           `json:"source_revision,omitempty"`
	TargetRev string           `json:"target_revision,omitempty"`
	Files     uint64           `json:"files,omitempty"`
	Carried   uint64           `json:"carried,omitempty"` // bytes
	Saved     uint64           `json:"saved,omitempty"`   // of Carried: what earlier members of its group will have brought
	Trashed   uint64           `json:"trashed,omitempty"` // bytes of old versions
	LeftOut   uint64           `json:"left_out,omitempty"`
	Dropped   int              `json:"dropped,omitempty"` // pieces
	Needs     []preflight.Need `json:"needs,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`

	WarningCodes []string `json:"warning_codes,omitempty"` // absent or empty in rows of older versions

	Group []string `json:"group,omitempty"` // of a move: the resources that share files with it

}

func agreedOf(p *preflight.Preview) Agreed {
	s := &p.Summary
	a := Agreed{SourceRev: p.SourceRev, TargetRev: p.TargetRev, Files: s.Requested, Carried: s.TransferBytes, LeftOut: s.LeftOut,
		Dropped: s.DroppedPieces, Needs: s.Needs, Warnings: p.Warnings, WarningCodes: p.WarningCodes}
	if s.Refresh != nil {
		a.Trashed = s.Refresh.TrashBytes
	}
	return a
}

// exceeded says in what a fresh preview goes beyond this one; "" if in nothing.
func (a Agreed) exceeded(fresh Agreed, refresh bool) string {
	switch {
	case fresh.SourceRev != a.SourceRev:
		return "the content has changed at the source"
	case refresh && (fresh.TargetRev != a.TargetRev || fresh.Trashed > a.Trashed):
		return "the copy that is to be refreshed has changed"
	case fresh.Files > a.Files:
		return fmt.Sprintf("it would take %d files, not %d", fresh.Files, a.Files)
	case fresh.Carried > a.Carried:
		return fmt.Sprintf("it would transfer %s, not %s", human.Size(fresh.Carried), human.Size(a.Carried))
	case fresh.LeftOut > a.LeftOut || fresh.Dropped > a.Dropped:
		return "more would be left out"
	}
	for i, code := range fresh.WarningCodes {
		if code != term.CodeGroup && !slices.Contains(a.WarningCodes, code) { // a new member loses nothing by the job
			return "there is a new warning: " + fresh.Warnings[i]
		}
	}
	return ""
}

// Sums are what the items of a preview add up to. Sizes are in bytes.
type Sums struct {
	Files     uint64   `json:"files"`
	Carried   uint64   `json:"carried_bytes"`
	Trashed   uint64   `json:"trashed_bytes"` // old versions that a refresh puts into the target's trash
	Space     []Space  `json:"space"`
	Conflicts []Remark `json:"conflicts"`
	Warnings  []Remark `json:"warnings"`
}

// Space is what all items together need below one root.
type Space struct {
	Daemon   string `json:"daemon"`
	Root     string `json:"root"`
	Stays    uint64 `json:"stays_bytes"`
	Passing  uint64 `json:"passing_bytes"` // the most that one job needs besides, while it runs
	Queued   uint64 `json:"queued_bytes"`  // that batches started earlier will still put there
	KeepFree uint64 `json:"keep_free_bytes"`
	Free     uint64 `json:"free_bytes"`
	Short    uint64 `json:"short_bytes"` // 0: all fits
	Unfit    int    `json:"unfit_items"` // that will wait for room
}

// Remark is said of some items, in the words that it has for the first; with no items, of the batch.
type Remark struct {
	Items  int    `json:"items"`
	First  string `json:"first"`
	Text   string `json:"text"`
	Code   string `json:"code,omitempty"` // of a warning
	key    string
	varies bool // the others have other numbers or names, and Text says so
}

func remark(list []Remark, key, name, text, code string) []Remark {
	if i := slices.IndexFunc(list, func(r Remark) bool { return r.key == key }); i >= 0 {
		r := &list[i]
		if r.Items++; text != r.Text && !r.varies {
			r.Text, r.varies = fmt.Sprintf("details differ by item; for %s: %s", r.First, r.Text), true
		}
		return list
	}
	return append(list, Remark{Items: 1, First: name, Text: text, Code: code, key: key})
}

// lasting splits a need into what stays below which root, and what is free again after the job.
func lasting(n preflight.Need, carried uint64) (root string, stays, passing uint64) {
	switch {
	case n.Kind == "content":
		return n.RootID, n.Bytes, 0
	case n.With != "":
		stays = min(n.Bytes, carried)
		return n.With, stays, n.Bytes - stays
	}
	return n.RootID, 0, n.Bytes
}

// sum adds items up in their order. queued has the bytes that are promised already, by the target's root.
func sum(items []Item, queued map[string]uint64) Sums {
	s := Sums{Space: []Space{}, Conflicts: []Remark{}, Warnings: []Remark{}}
	taken := map[int]uint64{} // by the items that fit
	for i := range items {
		it, a := &items[i], &items[i].Agreed
		if it.State == Refused {
			s.Conflicts = remark(s.Conflicts, a.Code, it.Name, it.Detail, "")
		}
		if it.State != Queued {
			continue
		}
		s.Files, s.Carried, s.Trashed = s.Files+a.Files, s.Carried+a.Carried-a.Saved, s.Trashed+a.Trashed
		for i, code := range term.PadCodes(a.WarningCodes, a.Warnings) {
			s.Warnings = remark(s.Warnings, cmp.Or(code, a.Warnings[i]), it.Name, a.Warnings[i], code)
		}
		for _, n := range a.Needs {
			if n.Bytes == 0 {
				continue
			}
			root, stays, passing := lasting(n, a.Carried)
			at := slices.IndexFunc(s.Space, func(p Space) bool { return p.Daemon == n.Daemon && p.Root == root })
			if at < 0 {
				at, s.Space = len(s.Space), append(s.Space, Space{Daemon: n.Daemon, Root: root, Free: n.FreeBytes, KeepFree: n.KeepFree})
				if stays > 0 {
					s.Space[at].Queued = queued[root]
				}
			}
			p := &s.Space[at]
			p.Stays, p.Passing = p.Stays+stays, max(p.Passing, passing)
			if p.Queued+p.KeepFree+taken[at]+n.Bytes > p.Free {
				p.Unfit++
				p.Short = max(p.Short, p.Queued+p.KeepFree+p.Stays+passing-p.Free)
			} else {
				taken[at] += stays
				if p.Short > 0 {
					p.Short += stays
				}
			}
		}
	}
	for _, list := range [][]Remark{s.Conflicts, s.Warnings} {
		slices.SortStableFunc(list, func(a, b Remark) int { return cmp.Compare(b.Items, a.Items) })
	}
	return s
}
