package console

import "testing"

func TestCapabilitiesAreWorded(t *testing.T) {
	for want, reported := range map[string][]string{
		"Retry tasks, add a queue to a worker, brew tea.": {"add_consumer", "brew_tea", "retry_by_reference_v1", "retry_task"},
		"": {"retry_by_reference_v1"},
	} {
		if got := abilitiesText(reported); got != want {
			t.Errorf("%q: got %q, want %q", reported, got, want)
		}
	}
}
