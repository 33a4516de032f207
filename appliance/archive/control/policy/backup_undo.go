package policy

import (
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/human"
)

// undo is a path whose change is held, and a time before that change; zero: nothing is held.
type undo struct {
	path   string
	before time.Time
}

// command is the same for all destinations, although each has held the change at a time of its own.
func (u undo) command(all []undo) string {
	if u.path == "" {
		return ""
	}
	for _, other := range all {
		if other.path == u.path {
			u.before = batch.Earlier(u.before, other.before)
		}
	}
	return "signalbox versions restore " + human.ShellWord(u.path) + " --as-of " + AsOf(u.before) + " --delete"
}
