package copies

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Location is the FolderPath of a folder at a daemon.
type Location struct {
	DaemonNo int64
	Path     string
}

// Location is where the copy lies.
func (x *Copy) Location() Location { return Location{x.DaemonNo, FolderPath(x.Summary)} }

// Dir returns the content root, and the directory below it that has the folder.
func (l Location) Dir() (root, dir string) {
	root, dir, _ = strings.Cut(path.Dir(l.Path), "/")
	return root, dir
}

func (l Location) place() place { return place{l.DaemonNo, l.ResourceID()} }

// linkPlace is the place of a symbolic link at the location.
func (l Location) linkPlace() place { return place{l.DaemonNo, l.LinkID()} }

// LinkID is the resource ID of a symbolic link at the location.
func (l Location) LinkID() string {
	root, name, _ := strings.Cut(l.Path, "/")
	return archive.LinkID(root, name)
}

// ResourceID is that of a folder at the location.
func (l Location) ResourceID() string {
	sum := sha256.Sum256([]byte(strings.Replace(l.Path, "/", "\x00", 1)))
	return fmt.Sprintf("tree:%x", sum[:20])
}

// Summary describes a folder at the location, whether or not one is there.
func (l Location) Summary() *pb.ResourceSummary {
	root, dir := l.Dir()
	name := &pb.ResourceIdentity{DisplayName: path.Base(l.Path)}
	return &pb.ResourceSummary{ContentRootId: root, RelativeDir: dir, Resource: &pb.ResourceRef{Identity: name}}
}

// Label names the location in a message.
func (l Location) Label(daemon string) string { return fmt.Sprintf("%q", daemon+":"+l.Path) }

// Claim says that a source folder has made or adopted a copy. Of several claims to one copy, the oldest owns it.
type Claim struct {
	Copy, Source Location
	SourceDaemon string

	disks string // as in Mirror.Disks, one to a line
}

// IsOf reports the claim of a resource.
func (c Claim) IsOf(daemonNo int64, resourceID string) bool {
	at := place{daemonNo, resourceID}
	return c.Source.DaemonNo == daemonNo && (c.Source.place() == at || c.Source.linkPlace() == at)
}

// MadeBefore reports that the source's root is known to have been accepted anew since the copy last had the same files.
func (c Claim) MadeBefore(root *pb.StorageEntry) bool {
	was, _, _ := strings.Cut(c.disks, "\n")
	return was != "" && root.GetRootMark() != "" && was != rootDisk(root.GetRootMark())
}

// Label names the source in a message.
func (c Claim) Label() string { return c.Source.Label(c.SourceDaemon) }

// Claims say whose copies are where.
type Claims struct {
	To map[Location][]Claim // by copy, oldest first
	// Mixed names the sources of each copy that several folders have written to. Its versions may be the last files of any of them.
	Mixed map[Location]string
}

// Chained reports whether one of two folders is a copy of the other, so that either may update a third.
func (c Claims) Chained(a, b Location) bool { return c.Has(a, b) || c.Has(b, a) }

// Has reports whether a source has a claim to a copy.
func (c Claims) Has(copied, source Location) bool {
	for _, claim := range c.To[copied] {
		if claim.Source == source {
			return true
		}
	}
	return false
}
