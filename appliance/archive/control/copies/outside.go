package copies

import (
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// ManyFiles of a daemon's copies do not vanish or change because somebody has tidied up.
const ManyFiles = 10

// recallLast tells a history what has happened since the last comparison.
func (d dueComparison) recallLast(tx store.Reader, h *folder.History) error {
	if d.last != nil {
		h.Last = &d.last.Difference
	}
	// A transfer into the copy clears the state, and so does whatever else asks for a new comparison.
	if d.last == nil || d.last.copyState == "" || d.last.copyState == stateOfFolder(d.copy.summary) {
		return nil
	}
	byJob, err := selectChangedByJob(tx, d)
	if err != nil {
		return err
	}
	h.ChangedWithoutJob = !byJob
	h.HadAll = !byJob && d.last.Holds() && d.last.sourceState == stateOfFolder(d.folder.summary)
	h.MayBeRefreshing, err = selectTransferSince(tx, d)
	return err
}
