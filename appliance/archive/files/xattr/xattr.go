// Package xattr has the rules for the extended attributes of files and directories, POSIX ACLs among them. Package beneath reads and
// writes them.
package xattr

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// Set has the values of attributes by name. Both are any bytes.
type Set map[string]string

// Carried reports an attribute that belongs to its file, and so to a copy. Labels such as SELinux's belong to the machine, and
// others are a file system's own records.
func Carried(name string) bool {
	for _, own := range []string{"trusted.SGI_", "trusted.overlay.", "user.mergerfs."} {
		if strings.HasPrefix(name, own) {
			return false
		}
	}
	return IsACL(name) || strings.HasPrefix(name, "user.") || strings.HasPrefix(name, "trusted.") ||
		name == "security.NTACL" || name == "security.capability"
}

// The limits of Linux.
const (
	maxNameBytes  = 255
	maxValueBytes = 1 << 16
)

// Encode gives the form of Ownership.xattrs, which is equal for equal sets.
func (s Set) Encode() (b []byte) {
	for _, name := range s.names() {
		b = append(append(b, name...), 0)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s[name]))), s[name]...)
	}
	return b
}

// Decode reads that form, and leaves out what is not carried. The set is nil only if the form is invalid.
func Decode(b []byte) (s Set, ok bool) {
	s = Set{}
	for len(b) > 0 {
		name, rest, _ := bytes.Cut(b, []byte{0})
		if len(name) == 0 || len(name) > maxNameBytes || len(rest) < 4 {
			return nil, false
		}
		size, rest := binary.BigEndian.Uint32(rest), rest[4:]
		if size > maxValueBytes || int(size) > len(rest) {
			return nil, false
		}
		if Carried(string(name)) {
			s[string(name)] = string(rest[:size])
		}
		b = rest[size:]
	}
	return s, true
}

// Of reads those of a message that was found valid.
func Of(o *pb.Ownership) Set {
	s, _ := Decode(o.GetXattrs())
	return s
}

func (s Set) names() []string { return slices.Sorted(maps.Keys(s)) }

// Meets reports whether the set has exactly the ACLs of want, and at least its other attributes.
func (s Set) Meets(want Set) bool {
	for name, value := range want {
		if have, ok := s[name]; !ok || have != value {
			return false
		}
	}
	return s[AccessACL] == want[AccessACL] && s[DefaultACL] == want[DefaultACL]
}
