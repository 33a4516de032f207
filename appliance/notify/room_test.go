package notify

import "testing"

func TestEveryTriggerHasAHeadline(t *testing.T) {
	for _, trigger := range Triggers() {
		if headlines[trigger] == "" {
			t.Errorf("%s has none", trigger)
		}
	}
}

func TestAJobHasOneTopic(t *testing.T) {
	topic := func(trigger Trigger, job string) string {
		return (&body{Type: string(trigger), Name: "transfer", Data: map[string]string{"job_id": job}}).topic()
	}
	if held := topic(JobHeld, "a"); held != topic(JobFailed, "a") || held != topic(SystemTrouble, "a") || held == topic(JobHeld, "b") {
		t.Errorf("the topic %q is not that of the job", held)
	}
}
