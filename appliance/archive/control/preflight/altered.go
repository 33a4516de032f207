package preflight

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// Alteration is a file that may have been damaged and then renamed. No record of a path can tell, so a policy asks.
type Alteration struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Folder is the ID of the resource that has To, if that is another one.
	Folder string `json:"folder,omitempty"`
}

// mayBeAltered reports a removed file whose bytes were not found at the source.
func (c *comparison) mayBeAltered(t *File) bool {
	return t.Kind == kindRegular && c.unexplained[t.SHA256]
}

// worthASearch reports such a file that is not small.
func (c *comparison) worthASearch(t *File) bool {
	return t.Logical >= folder.SmallFile && c.mayBeAltered(t)
}

func (c *comparison) departed() (d folder.Departed) {
	for _, t := range c.gone {
		if c.mayBeAltered(t) {
			d.Add(t.version())
		}
	}
	return d
}

// findAlteredIn notes the files of another folder that look like removed ones but for their bytes. Nothing says which files are new
// there. A folder that has not changed since the copy did has none, so a unique mtime proves nothing in it.
func (c *comparison) findAlteredIn(other *Tree, changed bool) {
	if len(c.unexplained) == 0 {
		return
	}
	departed, moves := c.departed(), c.movesTo(other)
	for i := range other.Files {
		s := &other.Files[i]
		now := s.version()
		was, corrupt := departed.Corrupted(now, func(was folder.Version) folder.Clues {
			clues := c.clues(s)
			clues.WithNeighbours = moves[[2]string{parentOf(was.Path), parentOf(s.Path)}]
			clues.Unique = func() bool { return changed && c.tree.unique(was) && other.unique(now) }
			return clues
		})
		if corrupt && !c.moved[s.SHA256] {
			c.alteredAway = append(c.alteredAway, Alteration{was.Path, s.Path, other.Header.GetResource().GetResourceId()})
		}
	}
}

// movesTo pairs the directories between which intact files have moved to another folder.
func (c *comparison) movesTo(other *Tree) map[[2]string]bool {
	left, moves := map[[32]byte]*File{}, map[[2]string]bool{}
	for _, t := range c.gone {
		if c.moved[t.SHA256] {
			left[t.SHA256] = t
		}
	}
	for i := range other.Files {
		s := &other.Files[i]
		if t := left[s.SHA256]; t != nil && path.Base(s.Path) == path.Base(t.Path) {
			moves[[2]string{parentOf(t.Path), parentOf(s.Path)}] = true
		}
	}
	return moves
}

// findAlteredArrivals is for a folder that was moved into this one. Its own copy stays, so no refresh of that would notice.
func (p *collector) findAlteredArrivals(ctx context.Context, f *Facts) error {
	c := f.compared
	if !f.OfPolicy || !f.Refresh || c == nil {
		return nil
	}
	arrived := map[string][]string{} // new directories, by name
	for d := range f.SourceTree.directories {
		if f.takes(d) && c.at.get(d.Path) == nil {
			arrived[path.Base(d.Path)] = append(arrived[path.Base(d.Path)], d.Path)
		}
	}
	if len(arrived) == 0 {
		return nil
	}
	var orphans []orphan
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		orphans, err = selectOrphans(tx, f.Source.Ref.No, f.Target.Ref.No)
		return err
	}); err != nil {
		return err
	}
	for _, o := range orphans {
		if arrived[o.name] == nil {
			continue
		}
		old, _, err := p.tree(ctx, &f.Target, o.resourceID) // one that cannot be read proves nothing
		if err != nil {
			return err
		}
		if old.plain() {
			f.compareArrived(old, arrived[o.name])
		}
	}
	return nil
}

// compareArrived holds the copy of a folder against the new directories that have its name.
func (f *Facts) compareArrived(old *Tree, dirs []string) {
	source, c := f.SourceTree.byPath(), f.compared
	for _, dir := range dirs {
		for i := range old.Files {
			t := &old.Files[i]
			s := source.get(path.Join(dir, folder.Below(t.Path)))
			if s == nil || !f.takes(s) || len(c.alteredHere) == maxTruncated {
				continue
			}
			was, now := t.version(), s.version()
			clues := folder.Clues{Copy: true, Moved: true, New: true, Accepted: s.Accepted}
			clues.Unique = func() bool { return old.unique(was) && f.SourceTree.unique(now) }
			if folder.Judge(was, now, clues) == folder.Corrupt {
				c.alteredHere = append(c.alteredHere, Alteration{From: t.Path, To: s.Path})
			}
		}
	}
}

// alteredWithin finds the files that were renamed or moved inside the folder.
func (f *Facts) alteredWithin() (list []Alteration) {
	c := f.compared
	departed := c.departed()
	for s := range f.requestedFiles {
		if c.at.get(s.Path) != nil || c.moved[s.SHA256] {
			continue
		}
		now := s.version()
		was, corrupt := departed.Corrupted(now, func(was folder.Version) folder.Clues {
			clues := c.clues(s)
			clues.New = true
			clues.Unique = func() bool { return c.tree.unique(was) && f.SourceTree.unique(now) }
			return clues
		})
		if corrupt {
			list = append(list, Alteration{From: was.Path, To: s.Path})
		}
	}
	return list
}

func (f *Facts) alterations() []Alteration {
	list := slices.Concat(f.compared.alteredHere, f.alteredWithin())
	list = list[:min(len(list), maxTruncated)]
	for _, a := range f.compared.alteredAway {
		// A folder that was searched later may have the good bytes.
		if len(list) < maxTruncated && f.compared.mayBeAltered(f.compared.at.get(a.From)) {
			list = append(list, a)
		}
	}
	return list
}
