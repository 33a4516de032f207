package policy

import (
	"slices"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// pastEviction is an eviction that has reached the trash, whoever started it. A user's transfer of an evicted folder back to its
// source appears as one that was restored.
type pastEviction struct {
	jobNo, parentNo    int64
	source             spot
	restored           bool
	createdAt, endedAt time.Time // one that is open ends now
}

// restoredSources finds what users have restored from the trash or transferred back. It goes by places, since an edit gives a
// folder another key.
type restoredSources struct {
	restores  map[restoredPlace]pastEviction
	evictions map[spot]pastEviction // the last of each source that was not restored
}

// restoredPlace is the source itself or, once that is renamed, the copy that has followed it.
type restoredPlace struct {
	sourceNo int64
	at       spot
}

// newRestoredSources takes the evictions in the order of their jobs.
func newRestoredSources(list []pastEviction, commits batch.Commits) restoredSources {
	x := restoredSources{restores: map[restoredPlace]pastEviction{}, evictions: map[spot]pastEviction{}}
	for _, e := range list {
		if !e.restored {
			x.evictions[e.source] = e
			continue
		}
		place := restoredPlace{e.source.daemonNo, e.source}
		if renamed := commits.LastRename(e.parentNo); renamed != nil {
			place.at = spot{renamed.TargetNo, renamed.Copy.GetResourceId()}
		}
		if before := x.restores[place]; !e.endedAt.Before(before.endedAt) {
			x.restores[place] = e
		}
	}
	return x
}

// has reports a source that was restored, and not evicted since. A folder that refills can have several evictions in the trash,
// so a later job need not have come after the restore.
func (x restoredSources) has(c *copies.Content, source *copies.Copy) bool {
	last := x.evictions[spotOf(source)]
	return slices.ContainsFunc(c.Copies, func(at *copies.Copy) bool {
		restore, found := x.restores[restoredPlace{source.DaemonNo, spotOf(at)}]
		return found && (last.jobNo < restore.jobNo || last.createdAt.Before(restore.endedAt))
	})
}
