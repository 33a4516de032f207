package policy

import (
	"time"

	"signalbox/appliance/archive/control/copies"
)

// pastEviction is an eviction that has reached the trash, whoever started it. A user's transfer of an evicted folder back to its
// source appears as one that was restored.
type pastEviction struct {
	jobNo              int64
	source             spot
	restored           bool
	createdAt, endedAt time.Time // one that is open ends now
}

// restoredSources finds what users have restored from the trash or transferred back. It goes by places, since an edit gives a
// folder another key.
type restoredSources struct {
	restores  map[spot]pastEviction
	evictions map[spot]pastEviction // the last of each source that was not restored
}

// newRestoredSources takes the evictions in the order of their jobs.
func newRestoredSources(list []pastEviction) restoredSources {
	x := restoredSources{restores: map[spot]pastEviction{}, evictions: map[spot]pastEviction{}}
	for _, e := range list {
		if !e.restored {
			x.evictions[e.source] = e
		} else if !e.endedAt.Before(x.restores[e.source].endedAt) {
			x.restores[e.source] = e
		}
	}
	return x
}

// has reports a source that was restored, and not evicted since. A folder that refills can have several evictions in the trash,
// so a later job need not have come after the restore.
func (x restoredSources) has(source *copies.Copy) bool {
	last := x.evictions[spotOf(source)]
	restore, found := x.restores[spotOf(source)]
	return found && (last.jobNo < restore.jobNo || last.createdAt.Before(restore.endedAt))
}
