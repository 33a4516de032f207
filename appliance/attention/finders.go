package attention

import (
	"context"

	"signalbox/appliance/condition"
)

// A finder reads the cases of some conditions of one scope from the database. It has one of the two functions.
type finder struct {
	rows []*condition.Condition
	read func(survey) error                  // in the survey's snapshot; once for each project, if that is the scope
	ask  func(survey, context.Context) error // through a service, which takes its own snapshot
	// filters is set if the finder applies the query itself, because its cases belong to several scopes.
	filters bool
}

func rows(c ...*condition.Condition) []*condition.Condition { return c }

// finders cover every row that has no Probe.
var finders = []finder{
	{rows: rows(condition.WorkHeld), ask: survey.heldWork, filters: true},
	{rows: rows(condition.UserSuspended), read: survey.suspendedUsers},
	{rows: rows(condition.BridgeFailing), read: survey.bridges},

	{rows: rows(condition.TaskFailed), read: survey.failures},
	{rows: rows(condition.TaskLost, condition.TaskOrphaned), read: survey.lost},
	{rows: rows(condition.CancelMissed), read: survey.missedCancels},
	{rows: rows(condition.AgentOffline, condition.CommandWaiting), read: survey.agents},
	{rows: rows(condition.WorkerOffline), read: survey.workers},
	{rows: rows(condition.WorkerCrashLoop), read: survey.crashLoops},
	{rows: rows(condition.WorkerEventsOff), read: survey.workersWithoutEvents},
	{rows: rows(condition.WorkerNameShared), read: survey.workersSharingAName},
	{rows: rows(condition.WorkerMisplaced), read: survey.misplacedWorkers},
	{rows: rows(condition.WorkerForkRisk), read: survey.workersAtForkRisk},
	{rows: rows(condition.EventsInterrupted), read: survey.eventStream},
	{rows: rows(condition.QueueUnserved), read: survey.queues},
	{rows: rows(condition.QueueStalled), read: survey.stalledQueues},
	{rows: rows(condition.TaskHanging), read: survey.hangingTasks},
	{rows: rows(condition.FailureSurge), read: survey.failureSurges},
	{rows: rows(condition.TaskRepeating), read: survey.repeatingTasks},
	{rows: rows(condition.TasksExpired), read: survey.expiringTasks},
	{rows: rows(condition.BulkRetryFailed), read: survey.failedBulkRetries},
	{rows: rows(condition.RunsSkipped), read: survey.skippedRuns},
	{rows: rows(condition.ScheduleRemoved), read: survey.removedSchedules},
	{rows: rows(condition.ScheduleDoubled), read: survey.doubledSchedules},
	{rows: rows(condition.TriggerUnconfirmed), read: survey.unconfirmedTriggers},
	{rows: rows(condition.BrokerUnreachable), read: survey.brokers},
	{rows: rows(condition.BrokerRefusing), read: survey.refusingBrokers},
	{rows: rows(condition.FireBuffered), read: survey.fires},
	{rows: rows(condition.ScheduleOverdue), read: survey.overdueSchedules},
	{rows: rows(condition.CircuitBreaker), read: survey.schedules},
	{rows: rows(condition.AutomationStopped), read: survey.rules},
	{rows: rows(condition.AutomationReview), read: survey.rulesToReview},
	{rows: rows(condition.ChannelFailing), read: survey.channels},
	{rows: rows(condition.CatchAllOwnerless), read: survey.catchAlls},

	{rows: rows(condition.ProposalPending), read: survey.proposals},
	{rows: rows(condition.RoomAgentLoop, condition.TurnLimit), read: survey.agentLoops},
	{rows: rows(condition.RoomAgentOffline), read: survey.offlineRoomAgents},
	{rows: rows(condition.RoomAgentDeaf), read: survey.deafAgents},
	{rows: rows(condition.RoomAgentFailing), read: survey.failingAgents},

	{rows: rows(condition.CopyCorrupt), ask: withArchive(survey.corruptCopies)},
	{rows: rows(condition.ContentLost, condition.CopyIncomplete), ask: withArchive(survey.absences)},
	{rows: rows(condition.LastCopy, condition.PurgeWaits), ask: withArchive(survey.purges)},
	{rows: rows(condition.JobHeld, condition.JobFailed), ask: withArchive(survey.jobs)},
	{rows: rows(condition.BatchFailed), ask: withArchive(survey.batches)},
	{rows: rows(condition.BatchStalled), ask: survey.stalledBatches},
	{rows: rows(condition.PolicyUnmet, condition.RefreshHeld), ask: withArchive(survey.policies)},
	{rows: rows(condition.PolicyInterrupted, condition.PolicyIgnoresIcon), ask: withArchive(survey.policiesToReview)},
	{rows: rows(condition.PolicyBehind), ask: withArchive(survey.backlogs)},
	{rows: rows(condition.BackupStale), ask: withArchive(survey.staleBackups)},
	{rows: rows(condition.PolicyMissing), ask: survey.unkeptCopies},
	{rows: rows(condition.DaemonOffline, condition.AwayTooLong, condition.DaemonPaused, condition.DaemonVersion), ask: withArchive(survey.daemons)},
	{rows: rows(condition.TorrentClient, condition.ContentRoot), ask: withArchive(survey.storage)},
	{rows: daemonAlertRows, ask: withArchive(survey.daemonAlerts)},
	{rows: rows(condition.RouteBroken, condition.RouteQuarantined, condition.RouteFallback), ask: withArchive(survey.routes)},
}
