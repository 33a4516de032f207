package archive

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// FolderID is the resource ID of the folder at a place below a root.
func FolderID(rootID, place string) string {
	h := sha256.Sum256([]byte(rootID + "\x00" + place))
	return "tree:" + hex.EncodeToString(h[:20])
}

// BackupName is that of a new backup in a root that it shares. Its digest tells sources apart whose names differ only in signs.
func BackupName(source *pb.BackupSource) string {
	both := source.GetDaemon() + "/" + source.GetRootId()
	return strings.TrimLeft(fmt.Sprintf("%s-%.3x", cutSlug(slug(strings.ToLower(both)), 40), sha256.Sum256([]byte(both))), "-")
}

// Limits of the calls about backups.
const (
	MaxProblemPaths = 5
	MaxBusyPaths    = 100
	MaxOrigins      = 16
	MaxExpiredTimes = 200
	MaxFactsPart    = 32 << 10
)

// DetailOldest is in the details of the error about a path that a backup has, but not as of a time. It has the time of the oldest
// snapshot if that is later, and the zero time otherwise.
const DetailOldest = "oldest"
