package attention

import (
	"signalbox/appliance/condition"
)

var projectEnders = map[*condition.Condition]ender{
	condition.TaskFailed:        inSnapshot(survey.endOfFailure),
	condition.TaskLost:          inSnapshot(survey.endOfLoss),
	condition.AgentOffline:      inSnapshot(survey.endOfAgent),
	condition.CommandWaiting:    inSnapshot(survey.endOfWaitingCommands),
	condition.WorkerOffline:     inSnapshot(survey.endOfWorker),
	condition.WorkerCrashLoop:   inSnapshot(survey.endOfCrashLoop),
	condition.WorkerNameShared:  inSnapshot(survey.endOfSetting),
	condition.WorkerMisplaced:   inSnapshot(survey.endOfMisplacement),
	condition.WorkerEventsOff:   inSnapshot(survey.endOfSetting),
	condition.WorkerForkRisk:    inSnapshot(survey.endOfSetting),
	condition.EventsInterrupted: inSnapshot(survey.endOfStreamTrouble),
	condition.QueueUnserved:     inSnapshot(survey.endOfQueue),
	condition.BrokerUnreachable: inSnapshot(survey.endOfBrokerOutage),
	condition.BrokerRefusing:    inSnapshot(survey.endOfRefusal),
	condition.FireBuffered:      inSnapshot(survey.endOfWaitingRuns),
	condition.ScheduleOverdue:   inSnapshot(survey.endOfOverdue),
	condition.ChannelFailing:    inSnapshot(survey.endOfChannelFailure),
	condition.CatchAllOwnerless: survey.endOfOwnerless,
}
