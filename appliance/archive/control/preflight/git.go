package preflight

import (
	"path"
	"slices"
	"strings"

	"signalbox/appliance/term"
)

// InGitDir reports a path below a .git directory.
func InGitDir(name string) bool {
	return strings.HasPrefix(name, ".git/") || strings.Contains(name, "/.git/")
}

func isGitHead(name string) bool { return name == ".git/HEAD" || strings.HasSuffix(name, "/.git/HEAD") }

// lostHeads finds the repositories that a refresh removes, other than by a move. Most repositories have the same bytes in HEAD, so
// its digest alone proves no move: most objects must have moved too, or the folder must have a new repository.
func (f *Facts) lostHeads() (heads []string) {
	if !f.Refresh {
		return nil
	}
	c := f.compared
	surplus := map[string]int{} // by HEAD: how many more objects were moved than removed
	for _, t := range c.gone {
		dir, _, isObject := strings.Cut(t.Path, ".git/objects/")
		if !isObject || t.Kind != kindRegular {
			continue
		}
		head := path.Join(dir, ".git/HEAD")
		if c.moved[t.SHA256] {
			surplus[head]++
		} else {
			surplus[head]--
		}
	}
	for _, t := range c.gone {
		if isGitHead(t.Path) && surplus[t.Path] <= 0 && !f.hasNewHead(t.SHA256) {
			heads = append(heads, t.Path)
		}
	}
	return heads
}

// hasNewHead reports that the source has a HEAD with the digest where the copy has none.
func (f *Facts) hasNewHead(digest [32]byte) bool {
	return slices.ContainsFunc(f.SourceTree.Files, func(s File) bool {
		return s.SHA256 == digest && isGitHead(s.Path) && f.compared.at.get(s.Path) == nil
	})
}

// keptBranchWarning is for a restore that keeps newer files. Git prefers the file of a branch to its line in the restored packed-refs.
func (f *Facts) keptBranchWarning() (out term.Sentences) {
	if !f.AsOf || !f.KeepOthers || f.compared == nil || f.compared.tree == nil {
		return nil
	}
	restored := f.SourceTree.byPath()
	for t := range f.compared.tree.entries {
		dir, _, isBranch := strings.Cut(t.Path, ".git/refs/heads/")
		if !isBranch || t.Kind != kindRegular || restored.get(t.Path) != nil {
			continue
		}
		if packed := restored.get(dir + ".git/packed-refs"); packed != nil && f.Requested.Contains(packed.Index) {
			out.Addf("git_branch_kept", "%s is newer and stays, so git may not go back to that time; "+
				"have the restore delete newer files, or restore beside the folder", quote(t.Path))
			break
		}
	}
	return out
}
