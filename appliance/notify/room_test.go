package notify

import (
	"strings"
	"testing"

	"github.com/google/uuid"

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

func TestATitleIsInert(t *testing.T) {
	for title, want := range map[string]string{
		"worker web@vm is offline; queue mail has no worker (and 2 more like it)": "worker `web@vm` is offline; queue mail has no worker (and 2 more like it)",
		"mail.send fails: 550 of 560 runs (98.2%)":                                "`mail.send` fails: 550 of 560 runs (98.2%)",
		"@room [a](b) <!here> https://a.example *b* #c !stop a`b\u202e":           "`@room` `[a](b)` `<!here>` `https://a.example` `*b*` `#c` `!stop` a b",
	} {
		if got := inert(title); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	var r redact.Redactor
	for _, text := range []string{"password='a", `{"token": "a`, "password=a", "Authorization: Basic a", "https://a:b"} {
		line := inert(r.Text("[a](b) " + text + " @room"))
		if got := r.Text(line + " (default)"); strings.Count(got, "`") != strings.Count(line, "`") {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestOnlyFailuresOfTasksMentionUnderACatchAll(t *testing.T) {
	for _, c := range []struct {
		trigger        Trigger
		phase          Phase
		catchAll, want bool
	}{
		{TaskFailed, Opened, true, true}, {TaskFailed, Worse, true, true}, {Resolved, Phase(Recovered), true, false},
		{WorkerOffline, Opened, true, false}, {NeedsAttention, Summary, true, false}, {SystemTrouble, "", true, false},
		{WorkerOffline, "", false, true}, {Test, "", false, true},
	} {
		_, content, err := encodeBody("", &body{Type: string(c.trigger), Project: bodyRef{ID: uuid.NewString()},
			Data: map[string]string{"phase": string(c.phase)}})
		if err != nil {
			t.Fatal(err)
		}
		p, err := Message{Body: content, fromCatchAll: c.catchAll}.Post()
		if err != nil || p.Mentions != c.want {
			t.Errorf("%+v: %t, %v", c, p.Mentions, err)
		}
	}
}
