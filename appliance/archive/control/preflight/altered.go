package preflight

import (
	"path"
	"slices"
)

// Alteration is a file that may have been damaged and then renamed. No record of a path can tell, so a policy asks.
type Alteration struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Folder is the ID of the resource that has To, if that is another one.
	Folder string `json:"folder,omitempty"`
}

// minAltered leaves out small files, of which many have one size and, from an archive or a package, one mtime.
const minAltered = 16 << 10

// mayBeAltered reports a removed file whose bytes were not found at the source.
func (c *comparison) mayBeAltered(t *File) bool {
	return t.Kind == kindRegular && t.Logical >= minAltered && c.unexplained[t.SHA256]
}

// findAlteredIn notes the files of another folder that look like removed ones but for their bytes. Nothing says that they are new
// there, so they must have the old base name too.
func (c *comparison) findAlteredIn(other *Tree) {
	type likeness struct {
		name string
		size uint64
	}
	gone := map[likeness][]*File{}
	for _, t := range c.gone {
		if c.mayBeAltered(t) {
			like := likeness{path.Base(t.Path), t.Logical}
			gone[like] = append(gone[like], t)
		}
	}
	for i := 0; len(gone) > 0 && i < len(other.Files); i++ {
		s := &other.Files[i]
		candidates := gone[likeness{path.Base(s.Path), s.Logical}]
		at := slices.IndexFunc(candidates, func(t *File) bool { return onlyBytesDiffer(s, t) })
		if at >= 0 && !c.moved[s.SHA256] {
			c.alteredAway = append(c.alteredAway, Alteration{candidates[at].Path, s.Path, other.Header.GetResource().GetResourceId()})
		}
	}
}

func (f *Facts) alterations() (list []Alteration) {
	gone := map[uint64][]*File{} // by size
	for _, t := range f.compared.gone {
		if f.compared.mayBeAltered(t) {
			gone[t.Logical] = append(gone[t.Logical], t)
		}
	}
	for s := range f.requestedFiles {
		if len(gone) == 0 || len(list) == maxTruncated {
			break
		}
		candidates := gone[s.Logical]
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
	return path.Base(s.Path) == path.Base(t.Path) || s.Mtime == t.Mtime && s.Mtime%1e4 != 0
}
