package versions

import (
	"path"
	"time"

	"signalbox/appliance/archive/files/beneath"
)

// LogRename notes until when a folder had its old name. It may be repeated.
func LogRename(root *beneath.Root, job, from, to string, at time.Time) error {
	if err := Write(root, to, &Log{Job: job, At: at.UTC(), Folder: from, Complete: true}); err != nil {
		return err
	}
	err := carryStateOver(root, to, job)
	if beneath.CodeOf(err) == beneath.NoSpace { // the folder's next job starts another state
		return nil
	}
	return err
}

// NameAt is the name that a folder had at a time, which the next job found; "" if none has come since, or it had no copy yet.
func NameAt(logs []*Log, at time.Time) string {
	for _, l := range logs {
		switch {
		case !l.At.After(at):
		case l.First:
			return ""
		default:
			return path.Base(l.Folder)
		}
	}
	return ""
}
