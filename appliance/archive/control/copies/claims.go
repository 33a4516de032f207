package copies

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// Location is the FolderPath of a folder at a daemon.
type Location struct {
	DaemonNo int64
	Path     string
}

// Dir returns the content root, and the directory below it that has the folder.
func (l Location) Dir() (root, dir string) {
	root, dir, _ = strings.Cut(path.Dir(l.Path), "/")
	return root, dir
}

func (l Location) place() place { return place{l.DaemonNo, l.ResourceID()} }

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
}

// Label names the source in a message.
func (c Claim) Label() string { return c.Source.Label(c.SourceDaemon) }
