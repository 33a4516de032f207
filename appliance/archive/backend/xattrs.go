package backend

import (
	"io/fs"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/xattr"
)

// Xattrs reads the ACLs and extended attributes of an entry, whose DiskPath is name. They are no part of the tree, so that the scans
// of a large folder do not pay for them. An entry that has gone since has none.
func (t *Tree) Xattrs(root *beneath.Root, e *archivepb.FileEntry, name string) (xattr.Set, error) {
	if kind := e.GetKind(); name == "" || e.GetOwnership() == nil ||
		kind != archivepb.FileKind_FILE_KIND_REGULAR && kind != archivepb.FileKind_FILE_KIND_DIRECTORY {
		return nil, nil
	}
	set, err := root.Xattrs(name)
	if beneath.IsNotFound(err) || beneath.CodeOf(err) == beneath.PathUnsafe {
		return nil, nil
	}
	return set, err
}

// Len counts the files and the others.
func (t *Tree) Len() int {
	if t.Others == nil {
		return t.Files.Len()
	}
	return t.Files.Len() + t.Others.Len()
}

// Listed returns entry i of Len as the server is told it: with the digests of its attributes, and a mode that is safe without them.
// root is nil if the place of the content is not known.
func (t *Tree) Listed(root *beneath.Root, i int) (*archivepb.FileEntry, error) {
	list := t.Files
	if i >= list.Len() {
		list, i = t.Others, i-list.Len()
	}
	e := list.Entry(i)
	if root == nil {
		return e, nil
	}
	set, err := t.Xattrs(root, e, list.DiskPath(i))
	if len(set) > 0 {
		d := set.Digests()
		e.AclDigest, e.XattrDigests = d.ACL, d.Others
		e.Ownership.Mode = uint32(set.Narrow(fs.FileMode(e.Ownership.Mode)))
	}
	return e, err
}
