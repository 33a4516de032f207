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

// minAltered sets small files apart. Many of them have one size and, from an archive or a package, one mtime, so they need more
// evidence: their old name, and an mtime that only a clock gives.
const minAltered = 16 << 10

func fineMtime(f *File) bool { return f.Mtime%1e4 != 0 }

// telling reports a file whose size and mtime few others have.
func telling(t *File) bool { return t.Kind == kindRegular && (t.Logical >= minAltered || fineMtime(t)) }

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
func (c *comparison) worthASearch(t *File) bool { return t.Logical >= minAltered && c.mayBeAltered(t) }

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
			return onlyBytesDiffer(s, t) && (t.Logical >= minAltered || moves[[2]string{parentOf(t.Path), parentOf(s.Path)}])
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

// nearLikeness is that of a file within one folder, where a large one may have got another name too.
func nearLikeness(f *File) likeness {
	if f.Logical >= minAltered {
		return likeness{size: f.Logical}
	}
	return likenessOf(f)
}

func (f *Facts) alterations() []Alteration {
	list, gone := slices.Clone(f.compared.alteredHere), map[likeness][]*File{}
	for _, t := range f.compared.gone {
		if f.compared.mayBeAltered(t) {
			gone[nearLikeness(t)] = append(gone[nearLikeness(t)], t)
		}
	}
	for s := range f.requestedFiles {
		if len(gone) == 0 || len(list) == maxTruncated {
			break
		}
		candidates := gone[nearLikeness(s)]
		if len(candidates) == 0 || f.compared.at.get(s.Path) != nil || f.compared.moved[s.SHA256] {
			continue
		}
		if i := slices.IndexFunc(candidates, func(t *File) bool { return onlyBytesDiffer(s, t) && sameOrigin(s, t) }); i >= 0 {
			list = append(list, Alteration{From: candidates[i].Path, To: s.Path})
		}
	}
	for _, a := range f.compared.alteredAway {
		// A folder that was searched later may have the good bytes.
		if len(list) < maxTruncated && f.compared.mayBeAltered(f.compared.at.get(a.From)) {
			list = append(list, a)
		}
	}
	return list
}

// sameOrigin tells a file from the next shot of a burst, which may have its size and its whole second.
func sameOrigin(s, t *File) bool {
	return path.Base(s.Path) == path.Base(t.Path) || s.Mtime == t.Mtime && fineMtime(s)
}
