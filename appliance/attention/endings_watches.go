package attention

import "signalbox/appliance/condition"

var watchEnders = map[*condition.Condition]ender{
	condition.QueueStalled:    survey.stallEnding,
	condition.TaskHanging:     inSnapshot(survey.endOfHang),
	condition.FailureSurge:    survey.surgeEnding,
	condition.TaskRepeating:   survey.repeatEnding,
	condition.TasksExpired:    inSnapshot(survey.endOfExpiries),
	condition.BulkRetryFailed: inSnapshot(survey.endOfBulkRetry),
	condition.RunsSkipped:     survey.endOfSkippedRuns,
	condition.ScheduleRemoved: inSnapshot(survey.endOfRemoval),
	condition.ScheduleDoubled: inSnapshot(survey.endOfDoubling),
}
