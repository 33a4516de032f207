package notify_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/notify"
	"signalbox/store"
)

func TestATaskCannotColourOrReverseAnAlert(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.rule("failures", notify.TaskFailed, "", 0, g.channel("ops"))
	g.update(func(tx *store.Tx) error {
		return g.s.OnTaskFailed(tx, task.FailedTask{ProjectNo: g.project.No, Engine: "celery", TaskID: "t-1", TaskName: "open\u202efdp.exe",
			EventID: uuid.New(), Exception: "Error: \x1b[2J\u009b\u2066שלום\n\tsecond line", OccurredAt: tx.Now()}, "", uuid.Nil, false)
	})
	g.run(g.s.Run)
	m := g.out.await(1)[0]
	body := bodyOf(t, m.Message)
	for _, text := range []string{m.Subject, m.Text, body["subject"].(string), body["text"].(string)} {
		if strings.ContainsAny(text, "\x1b\u009b\u202e\u2066") || !strings.Contains(text, "open\uFFFDfdp.exe") {
			t.Errorf("sent %q", text)
		}
	}
	if !strings.Contains(m.Text, "שלום") {
		t.Errorf("the exception is lost: %q", m.Text)
	}
}
