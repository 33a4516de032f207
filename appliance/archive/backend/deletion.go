package backend

import (
	"slices"
	"strings"

	"signalbox/appliance/archive/archivepb"
)

// Deletion says where a torrent client is set to delete the files of a torrent that reaches its share limit. Only the action
// counts: a torrent may bring a limit of its own, or be given one later.
type Deletion struct {
	// Global is the client's setting for torrents whose category has no action.
	Global bool
	// Deleting and Keeping are the categories that have an action of their own, sorted. Subcategories inherit it.
	Deleting, Keeping []string
}

// DeletionOf reads the traits of a client; t may be nil.
func DeletionOf(t *archivepb.BackendTraits) Deletion {
	return Deletion{t.GetDeletesAtLimit(), t.GetDeletingCategories(), t.GetKeepingCategories()}
}

// In reports whether files are deleted in a category, which need not exist yet. by is the category that decides it, or "" for
// the global setting.
func (d Deletion) In(category string) (deletes bool, by string) {
	for by = strings.TrimSpace(category); by != ""; by = by[:max(strings.LastIndexByte(by, '/'), 0)] {
		if deletes = slices.Contains(d.Deleting, by); deletes || slices.Contains(d.Keeping, by) {
			return deletes, by
		}
	}
	return d.Global, ""
}

// maxCategoryBytes bounds the names in the traits, which are sent once for each content root.
const maxCategoryBytes = 8 << 10

// bounded errs on the safe side where the names are too many to send: files count as deleted everywhere.
func (d Deletion) bounded() Deletion {
	if !d.Global && len(d.Deleting) == 0 {
		return Deletion{}
	}
	if len(strings.Join(slices.Concat(d.Deleting, d.Keeping), " ")) > maxCategoryBytes {
		return Deletion{Global: true}
	}
	return d
}
