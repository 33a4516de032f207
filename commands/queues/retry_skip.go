package queues

import (
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task/retry"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// skipFlags say which tasks a retry of many leaves out.
type skipFlags struct{ retry.Skip }

func (f *skipFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.Retried, "skip-retried", true, "skip tasks that a user cancelled or whose retry is in progress or was confirmed")
	cmd.Flags().BoolVar(&f.Unconfirmed, "skip-unconfirmed", true,
		"skip tasks whose work may be done or under way, as after an unconfirmed retry, a restore or a later task with the same arguments")
}

// addForIDs is add for a command that takes tasks in any state.
func (f *skipFlags) addForIDs(cmd *cobra.Command) {
	f.add(cmd)
	cmd.Flags().Lookup("skip-retried").Usage += ", and unfinished or successful ones"
}

// given has only the flags that were typed, so that a request still matches the idempotency key that an earlier version stored.
func (f *skipFlags) given(cmd *cobra.Command) shape.SkipOptions {
	return shape.SkipOptions{SkipRetried: cli.IfChanged(cmd, "skip-retried", f.Retried),
		SkipUnconfirmed: cli.IfChanged(cmd, "skip-unconfirmed", f.Unconfirmed)}
}

// skippedLines lists what a bulk retry would leave out, and how to include the tasks in doubt.
func skippedLines(skipped []shape.SkippedTasks) (lines []string) {
	inDoubt, redelivered, differs, hasNoWay := false, false, false, false
	for _, group := range skipped {
		lines = append(lines, "skipping "+cli.OneLine(group.Summary))
		if reason := retry.State(group.Reason); reason == retry.TaskRedelivered || reason == retry.TaskPrefetched {
			redelivered = true
		} else if reason.InDoubt() {
			inDoubt = true
		} else {
			differs, hasNoWay = differs || reason.CanBeRebuilt(), hasNoWay || reason == retry.TaskNoMessage
		}
	}
	if differs {
		lines = append(lines, "to let an agent run those as new tasks all the same, add --rebuild")
	}
	if hasNoWay {
		lines = append(lines, retry.ExactRetryNeeds+". Any other needs an agent")
	}
	if inDoubt {
		lines = append(lines, "check those in your application's records, and retry the ones that did not run with `signalbox tasks retry TASK --again`",
			"only if none of them ran, add --skip-unconfirmed=false")
	}
	if redelivered {
		lines = append(lines, "if the broker no longer holds the tasks, or they are safe to run twice, add --skip-unconfirmed=false")
	}
	return lines
}

func skippedText(skipped []shape.SkippedTasks) string {
	var parts []string
	for _, group := range skipped {
		parts = append(parts, group.Summary)
	}
	return strings.Join(parts, "; ")
}

// wasSkipped reports whether a retry was cancelled so that its tasks do not run twice.
func wasSkipped(c shape.Command) bool { return c.Status == "cancelled" && len(c.Skipped) > 0 }

// mayBeUndone reports whether skipped tasks may still need their retry.
func mayBeUndone(group shape.SkippedTasks) bool {
	reason := retry.State(group.Reason)
	return reason != retry.Retried && reason != retry.InProgress && !reason.NeedsNoRetry()
}
