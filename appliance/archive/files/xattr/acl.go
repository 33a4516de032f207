package xattr

import (
	"encoding/binary"
	"io/fs"
	"maps"
	"slices"
)

// The attributes in which Linux keeps POSIX ACLs.
const (
	AccessACL  = "system.posix_acl_access"
	DefaultACL = "system.posix_acl_default" // of a directory: what new names in it inherit
)

// An ACL is a header and entries, each with a tag, permissions and an ID (linux/posix_acl_xattr.h).
const (
	aclHeader     = "\x02\x00\x00\x00"
	aclEntryBytes = 8

	tagUser        = 0x02
	tagOwningGroup = 0x04
	tagGroup       = 0x08
)

// SampleACL lets the owner read and write, and the owning group read. Its mask keeps Linux from folding it into the mode.
const SampleACL = aclHeader + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x04\x00\x04\x00\xff\xff\xff\xff" +
	"\x10\x00\x06\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"

// IsACL reports one of the two.
func IsACL(name string) bool { return name == AccessACL || name == DefaultACL }

// HasACL reports whether the set has either.
func (s Set) HasACL() bool { return s[AccessACL] != "" || s[DefaultACL] != "" }

// WithACLsOf returns the set with the ACLs of another in place of its own.
func (s Set) WithACLsOf(other Set) Set {
	out := Set{}
	maps.Copy(out, s)
	for _, name := range []string{AccessACL, DefaultACL} {
		if delete(out, name); other[name] != "" {
			out[name] = other[name]
		}
	}
	return out
}

// Narrow returns the mode that gives nobody more without the set's ACL than this mode does with it. With an ACL, the group's bits
// are only the mask of its entries, and a named user or group may have less than everybody else.
func (s Set) Narrow(mode fs.FileMode) fs.FileMode {
	acl := s[AccessACL]
	if acl == "" {
		return mode
	}
	if len(acl)%aclEntryBytes != len(aclHeader) || acl[:len(aclHeader)] != aclHeader {
		return mode &^ 0o077
	}
	mask := mode >> 3 & 7
	group, other := mask, mode&7
	for entry := range slices.Chunk([]byte(acl[len(aclHeader):]), aclEntryBytes) {
		allowed := fs.FileMode(binary.LittleEndian.Uint16(entry[2:])) & mask
		switch binary.LittleEndian.Uint16(entry) {
		case tagOwningGroup:
			group &= allowed
		case tagUser: // who may be a member of the owning group
			group, other = group&allowed, other&allowed
		case tagGroup:
			other &= allowed
		}
	}
	return mode&^0o077 | group<<3 | other
}
