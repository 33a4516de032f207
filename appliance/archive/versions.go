package archive

import (
	"path"
	"strings"
	"time"
)

// IsFolderID reports the resource ID of content without a torrent.
func IsFolderID(id string) bool { return strings.HasPrefix(id, "tree:") }

// RestoredDir names the directory that files are restored into beside the present ones.
func RestoredDir(at time.Time) string { return at.UTC().Format(restoredDir) }

const restoredDir = "restored-2006-01-02-150405"

// IsRestoredDir reports a path that ends in such a name.
func IsRestoredDir(dir string) bool {
	_, err := time.Parse(restoredDir, path.Base(dir))
	return err == nil
}
