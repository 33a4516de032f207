package policy

import (
	"strings"

	"signalbox/appliance/archive/control/preflight"
)

// bytesInPlace is the size of what a refresh leaves at a path. A lone file that gives way to a directory has not been emptied, so
// the files in that count as its new content.
func bytesInPlace(f preflight.PlannedFile, before preflight.Baseline, changes []preflight.PlannedFile) int64 {
	bytes := int64(f.Logical)
	if before.CopyFiles != 1 || f.OldBytes == nil {
		return bytes
	}
	for _, other := range changes {
		if other.Change == preflight.Added && strings.HasPrefix(other.Path, f.Path+"/") {
			bytes += int64(other.Logical)
		}
	}
	return bytes
}
