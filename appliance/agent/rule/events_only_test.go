package rule

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
)

func TestRecordedArgumentsServeATaskThatOnlyEventsHaveNamed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.hearFailure(r.listen(), "t", "(8000,)")
	testkit.NoError(t, r.retryWith("retry_task", `,"recorded_arguments":true`))
	r.refuse(r.claim(1)[0], "could not resolve task name for 't'")
	second := string(r.claim(1)[0].Payload)
	r.expectSays(second, `"task_name":"pay"`, true)
	r.expectSays(second, `"override_args":[8000]`, true)
}

func TestARetryIsKeptFromTheAgentOfAnotherApplication(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		registered []string
		members    string
		isRefused  bool
	}{
		"its worker has other tasks": {[]string{"shop.charge"}, "", true},
		"the user insists":           {[]string{"shop.charge"}, `,"rebuild":true`, false},
		"its worker has the task":    {[]string{"shop.charge", "pay"}, "", false},
		"its worker has not said":    {nil, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.hearFailure(r.listen(), "t", "(8000,)")
			workers := newCelery(r, "pending")
			workers.boot("celery@example").registered = c.registered
			workers.run(20 * time.Second)
			err := r.retryWith("retry_task", `,"override_args":[1],"override_kwargs":{}`+c.members)
			if (err != nil) != c.isRefused || err != nil && !strings.Contains(err.Error(), "another broker") {
				t.Errorf("got %v", err)
			}
		})
	}
}
