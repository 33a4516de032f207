package backend

// Folders is a Backend that has content without torrents, which may change while jobs use it.
type Folders interface {
	// SetAsideMapped leaves a file that is written without a new mtime out of its folder. It is hashed again once no program has it open.
	SetAsideMapped(resourceID, path string)
	// TakeBack makes all files that were set aside part of their folder again.
	TakeBack(resourceID string)
}

// Version names a tree so exactly that each index means one entry.
type Version struct{ Content, Shape string }

// Version is that of the tree.
func (t *Tree) Version() Version {
	return Version{t.Header.GetContentRevision(), t.Header.GetShapeRevision()}
}
