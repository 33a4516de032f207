// Package trigger lists the triggers that notification rules and automation rules accept.
package trigger

import (
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
)

// NeedsAttention is the trigger that covers everything that needs a person.
const NeedsAttention = "needs_attention"

// Trigger is something that a rule can watch for.
type Trigger struct {
	Name   string
	Alias  string // accepted too; automation rules store and return it
	Event  string // completes "When ..."
	Scope  string // the resource that one must be allowed to read to know of it
	Global bool   // it belongs to no project
}

var all = []Trigger{
	{Name: "task_failed", Event: "a task fails", Scope: "tasks"},
	{Name: "agent_offline", Alias: "agent_away", Event: "an agent is offline", Scope: "agents"},
	{Name: "fire_buffered", Event: "a scheduled run waits for an agent", Scope: "schedules"},
	{Name: "fire_expired", Event: "a scheduled run expires", Scope: "schedules"},
	{Name: "command_timeout", Event: "a command times out", Scope: "commands"},
	{Name: "circuit_breaker", Event: "a failing schedule is disabled", Scope: "schedules"},
	{Name: "system_trouble", Event: "the server or archive is in trouble", Scope: "home", Global: true},
	{Name: "job_failed", Event: "an archive job fails", Scope: "archive", Global: true},
	{Name: "job_held", Event: "an archive job needs a decision", Scope: "archive", Global: true},
	{Name: "daemon_offline", Event: "an archive daemon is offline", Scope: "archive", Global: true},
	{Name: "route_broken", Event: "an archive route breaks", Scope: "archive", Global: true},
	{Name: "automation_stopped", Event: "an automation rule is stopped", Scope: "commands"},
	{Name: "worker_offline", Event: "a worker goes down", Scope: "workers"},
	{Name: "queue_unserved", Event: "a queue has no worker", Scope: "queues"},
	{Name: "schedule_overdue", Event: "a schedule is overdue", Scope: "schedules"},
	{Name: "broker_unreachable", Event: "a broker is unreachable", Scope: "queues"},
	{Name: "task_lost", Event: "a task is lost", Scope: "tasks"},
	{Name: "queue_deep", Event: "a queue has a backlog", Scope: "queues"},
	{Name: "command_waiting", Event: "a command waits for its agent", Scope: "commands"},
	{Name: "channel_failing", Event: "a notification channel fails", Scope: "notifications"},
	{Name: "room_agent_deaf", Event: "a room agent is not listening", Scope: "public-rooms", Global: true},
	{Name: "room_agent_loop", Event: "room agents talk in a loop", Scope: "public-rooms", Global: true},
	{Name: "proposal_pending", Event: "a proposal awaits approval", Scope: "public-rooms", Global: true},
	{Name: "worker_events_off", Event: "a worker sends no task events", Scope: "workers"},
	{Name: "cancel_missed", Event: "a cancelled task runs", Scope: "tasks"},
	{Name: NeedsAttention, Event: "anything needs attention", Scope: "notifications"},
}

// All lists the triggers.
func All() []Trigger { return slices.Clone(all) }

// Names lists every accepted spelling, aliases last.
func Names() []string {
	var names, aliases []string
	for _, t := range all {
		names = append(names, t.Name)
		if t.Alias != "" {
			aliases = append(aliases, t.Alias)
		}
	}
	return append(names, aliases...)
}

// Of returns the trigger with this name or alias, or the zero Trigger.
func Of(name string) Trigger {
	for _, t := range all {
		if name == t.Name || name != "" && name == t.Alias {
			return t
		}
	}
	return Trigger{}
}

// Parse is Of for the field "trigger" of a request.
func Parse(name string) (Trigger, error) {
	t := Of(name)
	if t.Name == "" {
		return t, fault.Field("trigger", "must be one of %s", strings.Join(Names(), ", "))
	}
	return t, nil
}

// Scopes lists the resources that one must be allowed to read to know of every trigger.
func Scopes() (scopes []string) {
	for _, t := range all {
		scopes = append(scopes, t.Scope)
	}
	slices.Sort(scopes)
	return slices.Compact(scopes)
}
