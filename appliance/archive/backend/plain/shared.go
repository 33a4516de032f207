package plain

import (
	"context"
	"slices"
	"sort"
	"strings"
)

// inode names a file across the roots.
type inode struct{ dev, ino uint64 }

// sharedWith lists the other resources that have their files at the place of this one's (archive 2.10, 9 row 40). One that has hard
// links to them elsewhere loses nothing with these names.
func (b *Backend) sharedWith(ctx context.Context, s *snapshot) ([]string, error) {
	if s.Root == nil {
		return nil, nil
	}
	b.mu.Lock()
	ix := b.index
	b.mu.Unlock()
	if ix == nil || !slices.ContainsFunc(ix.order, s.res.overlapsOther) {
		return nil, nil
	}
	inodes := map[inode]bool{}
	for _, f := range s.Files {
		if f.There && f.Stat.Mode.IsRegular() {
			inodes[inode{f.Stat.Dev, f.Stat.Ino}] = true
		}
	}
	var out []string
	for _, r := range ix.order {
		if !s.res.overlapsOther(r) {
			continue
		}
		other, err := b.snapshot(ctx, r)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			out = append(out, r.id) // it cannot be told, and the place is the same
			continue
		}
		for _, f := range other.Files {
			if f.There && inodes[inode{f.Stat.Dev, f.Stat.Ino}] {
				out = append(out, r.id)
				break
			}
		}
	}
	sort.Strings(out)
	return out, nil
}

func (r *resource) overlapsOther(other *resource) bool {
	return other.id != r.id && other.root >= 0 && !r.holdsOthers() && !other.holdsOthers() && overlap(other, r)
}

// overlap reports whether the places of two resources are the same or one inside the other.
func overlap(a, b *resource) bool {
	x, y := a.top()+"/", b.top()+"/"
	return a.root == b.root && (strings.HasPrefix(x, y) || strings.HasPrefix(y, x))
}
