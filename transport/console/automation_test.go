package console_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestAutomationRuleFromCreationToDeletion(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v, viewer := signedIn(t, s, "operator"), signedIn(t, s, "viewer")
	const all = "/p/default/automation"
	viewer.get(all).shows("No automation rules yet", "signalbox rules create").lacks("Watch a queue")
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	var channel shape.Channel
	s.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook",
		"settings": map[string]any{"url": receiver.URL}}, http.StatusCreated, &channel)

	v.get(all + "/preview?trigger=queue_deep&depth=many").shows("Depth: must be a whole number")
	v.get(all + "/preview?trigger=agent_away").shows("Choose a channel")
	v.get(all + "/preview?trigger=agent_away&times=x&channels=" + channel.ID).shows("It would not have fired in the last week")
	v.get(all+"/new?trigger=queue_deep").shows("No queue depth is known", "connect the broker")
	editor := v.choose(v.get(all), "Retry a task that fails").shows("It would not have fired in the last week")
	editor = v.fillIn(editor, "name", hostile, "task", hostile, "times", "99").is(http.StatusUnprocessableEntity, "Must be 1..20")
	p := v.fillIn(editor, "times", "2", "channels", channel.ID).shows("Saved "+hostile, "Nothing has fired yet",
		"When task "+hostile+" fails, retry it up to 2 times, after 30s and then twice as long each time; if that does not help, notify ops.")
	viewer.get(p.path).shows(hostile).lacks("Edit", "Disable", "Delete")
	for _, verb := range []string{"/edit", "/delete", "/disable", "/reset"} {
		viewer.post(p.path + verb).is(http.StatusForbidden)
	}

	// Another trigger drops the blanks of the old one, and keeps the rest.
	v.fillIn(v.choose(p, "Edit"), "trigger", "queue_deep", "action_queue_deep", "grow_pool", "depth", "50", "ceiling", "4").
		shows("When a queue has a backlog of more than 50 for 5m, grow the smallest pool", "notify ops", "The depth of no such queue is known")
	v.choose(v.choose(p, "Disable").shows("disabled"), "Undo").shows("is enabled")

	s.Stop()
	s.Write(`UPDATE automation_rules SET stopped_at = ?, stopped_why = 'no pool'`, s.Now().UnixMicro())
	s.Restart()
	if n := s.Metric("signalbox_automation_rules_stopped"); n != 1 {
		t.Errorf("the metric counts %v stopped rules", n)
	}
	v.get(all).shows("1 rule was stopped by its circuit breaker", "No pool")
	stopped := v.choose(v.get("/").shows("was stopped"), "See why").shows("Its circuit breaker stopped it")
	p = v.choose(stopped, "Reset").shows("is reset").lacks("Its circuit breaker stopped it")
	v.fillIn(v.choose(p, "Delete…")).shows("No automation rules yet")
}
