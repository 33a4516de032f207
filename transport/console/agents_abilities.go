package console

import (
	"slices"
	"strings"
)

// abilities word the capabilities that agents report, the most used first. Those without a text are versions of the
// protocol, which give a person nothing to do.
var abilities = []struct{ capability, text string }{
	{"retry_task", "retry tasks"},
	{"bulk_retry", "retry in bulk"},
	{"cancel_task", "cancel tasks"},
	{"submit_task", "start tasks"},
	{"rate_limit", "set rate limits"},
	{"purge_queue", "purge queues"},
	{"list_dead_letters", "list dead letters"},
	{"requeue_dead_letter", "requeue dead letters"},
	{"restart_worker", "restart workers"},
	{"pool_grow", "grow a worker’s pool"},
	{"pool_shrink", "shrink a worker’s pool"},
	{"add_consumer", "add a queue to a worker"},
	{"cancel_consumer", "remove a queue from a worker"},
	{"list", "list schedules"},
	{"create", "create schedules"},
	{"update", "edit schedules"},
	{"enable", "enable schedules"},
	{"disable", "disable schedules"},
	{"trigger_now", "run schedules now"},
	{"delete", "delete schedules"},
	{"retry_by_reference_v1", ""},
	{"telemetry_loss_v1", ""},
	{"external_schedule_protocol_v1", ""},
	{"external_schedule_mutation_v1", ""},
	{"external_schedule_stable_snapshot_v1", ""},
}

// Abilities says in one sentence for each adapter what the agent can do with it.
func (d *agentData) Abilities() map[string]string {
	all := map[string]string{}
	for adapter, reported := range d.Capabilities {
		all[adapter] = abilitiesText(reported)
	}
	return all
}

// abilitiesText keeps the capabilities that it does not know, at the end.
func abilitiesText(reported []string) string {
	var texts []string
	unknown := slices.Clone(reported)
	for _, a := range abilities {
		if a.text != "" && slices.Contains(reported, a.capability) {
			texts = append(texts, a.text)
		}
		unknown = slices.DeleteFunc(unknown, func(c string) bool { return c == a.capability })
	}
	for _, c := range unknown {
		texts = append(texts, clip(60, words(c)))
	}
	return sentence(strings.Join(texts, ", "))
}
