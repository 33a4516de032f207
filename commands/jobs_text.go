package commands

import (
	"signalbox/transport/api/shape"
)

// jobState is the state with the reason of a wait.
func jobState(j *shape.Job) string {
	switch {
	case j.Waiting != nil:
		return "waiting: " + words(j.Waiting.Reason)
	case j.Restored():
		return j.State + ": restored"
	case j.Outcome != nil:
		return "cancelling, ends as " + *j.Outcome
	}
	return j.State
}

// jobOperation tells the two transfers apart that replace files.
func jobOperation(j *shape.Job) string {
	switch {
	case j.Mend:
		return "mend"
	case j.Refresh:
		return "refresh"
	}
	return j.Operation
}

// jobWay is where the content goes.
func jobWay(j *shape.Job) string {
	source, target := "?", "?"
	if j.Source != nil {
		source = j.Source.Name
	}
	if j.Target != nil {
		target = j.Target.Name
	}
	switch j.Operation {
	case "adopt":
		return target
	case "evict":
		return source + " (kept by " + target + ")"
	}
	return source + " → " + target
}

// keepFreeText shows the room that a job leaves. A request says 1 for nothing, since 0 stands for the default.
func keepFreeText(bytes uint64) string {
	if bytes <= 1 {
		return "nothing"
	}
	return sizeText(bytes)
}
