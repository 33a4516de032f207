package notify

import (
	"strings"
	"testing"

	"signalbox/appliance/kit/redact"
)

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

func TestHeadlineNamesTaskAndCause(t *testing.T) {
	for want, b := range map[string]body{
		"Task failed: `mail.send` with `Refused: no`": {Type: "task_failed", Name: "mail.send", Detail: "Refused: no\nmore"},
		"Task failed: `a [b](c) @d`":                  {Type: "task_failed", Name: "a`[b](c)\n\n\u202e@d"},
		"Worker offline: `web@vm`":                    {Type: "worker_offline", Name: "web@vm"},
		"Archive daemon offline":                      {Type: "daemon_offline", Name: "an id"},
	} {
		got := b.headline()
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestMaskingLeavesAHeadlineQuoted(t *testing.T) {
	var r redact.Redactor
	for _, text := range []string{"password='a", `{"token": "a`, "password=a", "Authorization: Basic a", "https://a:b"} {
		b := body{Type: "task_failed", Name: "mail.send", Detail: r.Text("[a](b) " + text)}
		got := r.Text(b.headline() + " (default)")
		if strings.Count(got, "`") != 4 {
			t.Errorf("%s: %s", text, got)
		}
	}
}
