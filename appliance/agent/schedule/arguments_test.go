package schedule_test

import (
	"testing"

	"signalbox/appliance/agent/schedule"
)

func TestATaskMatchesMaskedArguments(t *testing.T) {
	s := schedule.Schedule{Spec: schedule.Spec{Args: []byte(`["redis://app:[REDACTED]@db/1"]`), Kwargs: []byte(`{"token":"[REDACTED]"}`)}}
	for args, want := range map[string]bool{`["redis://app:hunter2@db/1"]`: true, `["redis://app:hunter2@db/2"]`: false} {
		if got := s.SendsArguments([]byte(args), s.Kwargs); got != want {
			t.Errorf("%s: %t", args, got)
		}
	}
}
