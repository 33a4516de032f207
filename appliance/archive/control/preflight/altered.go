package preflight

import (
	"path"
	"slices"
)

// Alteration is a file that may have been damaged and then renamed. No record of a path can tell, so a policy asks.
type Alteration struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// minAltered leaves out small files, of which many have one size and, from an archive or a package, one mtime.
const minAltered = 16 << 10

func (f *Facts) alterations() (list []Alteration) {
	gone := map[uint64][]*File{} // by size
	for _, t := range f.compared.gone {
		if t.Kind == kindRegular && t.Logical >= minAltered && f.compared.unexplained[t.SHA256] {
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
			list = append(list, Alteration{candidates[i].Path, s.Path})
		}
	}
	return list
}

// sameOrigin tells a file from the next shot of a burst, which may have its size and its whole second.
func sameOrigin(s, t *File) bool {
	return path.Base(s.Path) == path.Base(t.Path) || s.Mtime == t.Mtime && s.Mtime%1e4 != 0
}
