package rule

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/trigger"
)

// Sentence says what the rule does.
func (d *Definition) Sentence() string {
	return "When " + d.when() + clause(", during ", d.Hours) + ", " + d.then() + "."
}

func (d *Definition) when() string {
	if !slices.Contains(detected, d.Trigger) {
		return trigger.Of(d.Trigger).Event
	}
	switch d.Trigger {
	case TaskLost:
		return named("a task", "task", d.Task) + clause(" of ", d.Engine) + clause(" in queue ", d.Queue) + " is lost"
	case QueueDeep:
		return fmt.Sprintf("%s%s has a backlog of more than %d for %s", named("a queue", "queue", d.Queue), clause(" of ", d.Engine), d.Depth, d.For)
	case AgentAway:
		return named("an agent", "agent", d.Agent) + " is offline for " + d.For
	}
	text := named("a task", "task", d.Task) + clause(" of ", d.Engine) + clause(" in queue ", d.Queue) + " fails" + clause(" with ", d.Exception)
	if d.Message != "" {
		text += " containing “" + d.Message + "”"
	}
	if d.Failures > 1 {
		text += fmt.Sprintf(" %d times within %s", d.Failures, d.Within)
	}
	return text
}

func (d *Definition) then() string {
	channels, text := strings.Join(d.Channels, " and "), ""
	switch d.Action {
	case Tell:
		if channels == "" {
			return "notify nobody: its channels were deleted"
		}
		return "notify " + channels + clause(", at most once in ", d.Within)
	case Retry:
		text = "retry it once after " + d.Backoff
		if d.Times > 1 {
			text = fmt.Sprintf("retry it up to %d times, after %s and then twice as long each time", d.Times, d.Backoff)
		}
		if lengthOf(d.Backoff).Hours()*float64(int(1)<<(d.Times-1)) > maxBackoff.Hours() {
			text += " (" + human.CompactDuration(maxBackoff) + " at most)"
		}
		if d.UnknownOutcome {
			text += ", even if its outcome is unknown"
		}
		if d.SkipSteps {
			text += ", unless it is a known step of a workflow"
		}
	case GrowPool:
		text = fmt.Sprintf("grow the smallest pool that consumes it by %d, up to %d processes", d.GrowBy, d.Ceiling)
	case RestartWorker:
		text = "restart its worker, at most once in " + d.Within
	}
	return text + clause("; if that does not help, notify ", channels)
}

func named(anyOne, noun, pattern string) string {
	switch {
	case pattern == "":
		return anyOne
	case strings.ContainsAny(pattern, "*?"):
		return anyOne + " like " + pattern
	}
	return noun + " " + pattern
}

func clause(before, text string) string {
	if text == "" {
		return ""
	}
	return before + text
}
