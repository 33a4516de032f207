package archive

import (
	"path"
	"strconv"
	"strings"
	"time"
)

// IsFolderID reports the resource ID of content without a torrent.
func IsFolderID(id string) bool { return strings.HasPrefix(id, "tree:") }

// AsOf is the ID under which a daemon with CapVersions serves a folder as it was at a time. No inventory lists it.
func AsOf(resourceID string, at time.Time) string {
	return resourceID + "@" + strconv.FormatInt(at.UnixMicro(), 10)
}

// originalSuffix ends the IDs of AsOriginal.
const originalSuffix = "o"

// AsOriginal is like AsOf, but shows the folder as its original was: under the name that it had then,
// and without files if its owner had emptied it.
func AsOriginal(resourceID string, at time.Time) string { return AsOf(resourceID, at) + originalSuffix }

// IsAsOriginal reports an ID of AsOriginal.
func IsAsOriginal(id string) bool { return IsAsOf(id) && strings.HasSuffix(id, originalSuffix) }

// Latest is a time as of which a folder is as it is now, whatever the clocks say.
var Latest = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// IsLatest reports an ID of AsOf or AsOriginal for Latest.
func IsLatest(id string) bool {
	_, at := ParseAsOf(id)
	return at.Equal(Latest)
}

// Redated is an ID of AsOf or AsOriginal for another time.
func Redated(id string, at time.Time) string {
	resourceID, _ := ParseAsOf(id)
	if IsAsOriginal(id) {
		return AsOriginal(resourceID, at)
	}
	return AsOf(resourceID, at)
}

// DetailFirstCopied is in the details of the error about a folder that had no copy yet at a time.
const DetailFirstCopied = "first_copied"

// ParseAsOf is the reverse of AsOf and AsOriginal. For any other ID it returns that ID and the zero time.
func ParseAsOf(id string) (resourceID string, at time.Time) {
	resourceID, micros, _ := strings.Cut(id, "@")
	n, err := strconv.ParseInt(strings.TrimSuffix(micros, originalSuffix), 10, 64)
	if err != nil || !IsFolderID(id) {
		return id, time.Time{}
	}
	return resourceID, time.UnixMicro(n).UTC()
}

// IsAsOf reports an ID of either.
func IsAsOf(id string) bool {
	_, at := ParseAsOf(id)
	return !at.IsZero()
}

const restoredDir = "restored-2006-01-02-150405"

// RestoredDir names the directory that a folder is restored into beside the present one.
func RestoredDir(at time.Time) string { return at.UTC().Format(restoredDir) }

// IsRestoredDir reports a path that ends in such a name.
func IsRestoredDir(dir string) bool {
	_, err := time.Parse(restoredDir, path.Base(dir))
	return err == nil
}
