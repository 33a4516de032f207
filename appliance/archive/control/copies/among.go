package copies

import "slices"

// Among returns the contents as they would be if only the chosen copies existed.
func Among(list []*Content, chosen func(*Copy) bool) (kept []*Content) {
	for _, c := range list {
		if view := c.Among(chosen); len(view.Copies)+len(view.Relations) > 0 {
			kept = append(kept, view)
		}
	}
	qualify(kept)
	return kept
}

// Among is the content with only the chosen copies, and the comparisons between those.
func (c *Content) Among(chosen func(*Copy) bool) *Content {
	view := *c
	view.Copies = slices.DeleteFunc(slices.Clone(c.Copies), func(x *Copy) bool { return !chosen(x) })
	view.Relations = slices.DeleteFunc(slices.Clone(c.Relations), func(r *Relation) bool {
		return !chosen(r.Copy) || r.JobNo == 0 && view.listed(r.source()) == nil
	})
	if len(view.Copies) < len(c.Copies) {
		view.Pairs = nil
		view.judge(c.now, c.maxAge)
	}
	return &view
}
