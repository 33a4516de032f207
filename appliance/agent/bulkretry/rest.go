package bulkretry

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/human"
)

// parentPayload is what a parent command keeps of its request.
type parentPayload struct {
	Filter          map[string]any `json:"filter"`
	BeyondMax       int            `json:"beyond_max"`
	SkipRetried     *bool          `json:"skip_retried"`
	SkipUnconfirmed *bool          `json:"skip_unconfirmed"`
}

// BeyondMax counts the tasks that matched too and did not fit the maximum, up to MaxTasks.
func (b *BulkRetry) BeyondMax() int { return b.asked().BeyondMax }

func (b *BulkRetry) asked() (r parentPayload) {
	_ = json.Unmarshal(b.Parent.Payload, &r) // the server's own object
	return r
}

// RestCommand retries the tasks beyond the maximum. It is "" if there are none, or if the request named its tasks.
func (b *BulkRetry) RestCommand(project string) string {
	asked := b.asked()
	if asked.BeyondMax == 0 || asked.Filter["task_ids_count"] != nil {
		return ""
	}
	words := []string{"signalbox bulk-retries start"}
	for _, key := range slices.Sorted(maps.Keys(asked.Filter)) {
		if value, ok := asked.Filter[key].(string); ok && key != "updated_before" { // it has no flag
			words = append(words, "--"+strings.ReplaceAll(key, "_", "-"), human.ShellWord(value))
		}
	}
	if skip := asked.SkipRetried; skip != nil && !*skip {
		words = append(words, "--skip-retried=false")
	}
	if skip := asked.SkipUnconfirmed; skip != nil && !*skip {
		words = append(words, "--skip-unconfirmed=false")
	}
	if b.Parent.AsksToRebuild() {
		words = append(words, "--rebuild")
	}
	if b.RecordedArguments {
		words = append(words, "--recorded-arguments")
	}
	if b.AgentNo != 0 {
		words = append(words, "--agent", b.AgentID.String())
	}
	if asked.BeyondMax+b.Failed+b.Refused+b.Cancelled > DefaultMax { // those that were not retried match again, and come first
		words = append(words, "--max", strconv.Itoa(MaxTasks))
	}
	return strings.Join(append(words, "--project", project), " ")
}

// BeyondMaxText is "200 more tasks matched and were left out".
func BeyondMaxText(tasks int) string {
	text := human.Plural(tasks, "more task matched and was", "more tasks matched and were") + " left out"
	if tasks >= MaxTasks {
		return "at least " + text
	}
	return text
}
