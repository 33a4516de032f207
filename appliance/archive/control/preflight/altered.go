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

// telling reports a file whose size and mtime few others have.
func telling(t *File) bool { return t.Kind == kindRegular && t.version().Telling() }

// likeness is what a file has in common with the one that it was.
type likeness struct {
	name string
	size uint64
}

func likenessOf(f *File) likeness { return likeness{path.Base(f.Path), f.Logical} }

// mayBeAltered reports a removed file whose bytes were not found at the source.
func (c *comparison) mayBeAltered(t *File) bool {
	return telling(t) && c.unexplained[t.SHA256]
}

// worthASearch reports such a file that is not small.
func (c *comparison) worthASearch(t *File) bool {
	return t.Logical >= folder.SmallFile && c.mayBeAltered(t)
}

// findAlteredIn notes the files of another folder that look like removed ones but for their bytes. Nothing says that they are new
// there, so they must have the old base name too, and a small one must have moved with an intact neighbour.
func (c *comparison) findAlteredIn(other *Tree) {
	gone := map[likeness][]*File{}
	for _, t := range c.gone {
		if c.mayBeAltered(t) {
			gone[likenessOf(t)] = append(gone[likenessOf(t)], t)
		}
	}
	if len(gone) == 0 {
		return
	}
	moves := c.movesTo(other)
	for i := range other.Files {
		s := &other.Files[i]
		candidates := gone[likenessOf(s)]
		at := slices.IndexFunc(candidates, func(t *File) bool {
			return onlyBytesDiffer(s, t) && (t.Logical >= folder.SmallFile || moves[[2]string{parentOf(t.Path), parentOf(s.Path)}])
		})
		if at >= 0 && !c.moved[s.SHA256] {
			c.alteredAway = append(c.alteredAway, Alteration{candidates[at].Path, s.Path, other.Header.GetResource().GetResourceId()})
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
		if t := left[s.SHA256]; t != nil && likenessOf(s) == likenessOf(t) {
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
			if s != nil && f.takes(s) && telling(t) && onlyBytesDiffer(s, t) && !s.Accepted && len(c.alteredHere) < maxTruncated {
				c.alteredHere = append(c.alteredHere, Alteration{From: t.Path, To: s.Path})
			}
		}
	}
}

// alteredWithin finds the files that were renamed or moved inside the folder.
func (f *Facts) alteredWithin() (list []Alteration) {
	c := f.compared
	var departed folder.Departed
	for _, t := range c.gone {
		if c.mayBeAltered(t) {
			departed.Add(t.version())
		}
	}
	var suspects []*File
	for s := range f.requestedFiles {
		if _, corrupt := departed.Corrupted(s.version()); corrupt && c.at.get(s.Path) == nil && !c.moved[s.SHA256] {
			suspects = append(suspects, s)
		}
	}
	for _, s := range withoutRenamed(suspects, c.tree) { // such as the duplicate of a file that was written at the same instant
		was, _ := departed.Corrupted(s.version())
		list = append(list, Alteration{From: was.Path, To: s.Path})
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
