package command_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/store"
)

func TestParkedSessionGetsItsCommandInOneCommit(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.LongPoll)
	older, newer := r.cmds.Park(p, command.ClaimRequest{Limit: 1}), r.cmds.Park(p, command.ClaimRequest{Limit: 1})
	cmd := r.issue("cancel_task", cancelPayload)
	got := newer()
	if len(got) != 1 || got[0].Command.ID != cmd.ID || len(older()) != 0 || r.st.writes() != 1 {
		t.Fatalf("%+v after %d transactions", got, r.st.writes())
	}
	stored := r.get(cmd)
	sent, err1 := command.WirePayload(got[0].Command, got[0].TimeoutSeconds)
	want, err2 := command.WirePayload(stored, 60)
	if err1 != nil || err2 != nil || string(sent) != string(want) {
		t.Errorf("sent %s, stored %s, %v, %v", sent, want, err1, err2)
	}
	if cmd.Status != command.Pending || stored.Status != command.Dispatched || r.counts.claimed != 1 ||
		!slices.Equal(r.events(cmd), []string{command.EventIssued, command.EventClaimed}) ||
		!slices.Equal(r.outcomes(cmd), []command.DeliveryOutcome{command.DeliveryInFlight}) {
		t.Errorf("%s, then %s: %v, %v", cmd.Status, stored.Status, r.events(cmd), r.outcomes(cmd))
	}
	if next := r.issue("restart_worker", restartPayload); r.get(next).Status != command.Pending {
		t.Error("claimed for a session that has left")
	}
}

func TestParkedSessionIsPassedOver(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*commandRig, chan struct{}){
		"stopped":        func(_ *commandRig, stop chan struct{}) { close(stop) },
		"going down":     func(r *commandRig, _ chan struct{}) { r.cmds.Quiesce(t.Context()) },
		"behind another": func(r *commandRig, _ chan struct{}) { r.bulk(1, false) },
		"no contract":    nil,
	} {
		r := newCommandRig(t)
		stop := make(chan struct{})
		leave := r.cmds.Park(r.peer(agent.LongPoll), command.ClaimRequest{Limit: 1, Stop: stop, RetryEngines: []string{"rq"}})
		action, payload := "retry_task", `{"engine":"celery","task_id":"t","override_args":[],"override_kwargs":{}}`
		if prepare != nil {
			prepare(r, stop)
			action, payload = "cancel_task", cancelPayload
		}
		cmd := r.issue(action, payload)
		if got := leave(); len(got) != 0 || r.get(cmd).Status != command.Pending {
			t.Errorf("%s: %+v, %s", name, got, r.get(cmd).Status)
		}
	}
}

func TestParkedSessionWaitsForTheCommit(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{nil, errors.New("disk full")} {
		var leave atomic.Pointer[func() []command.Claimed]
		got := make(chan []command.Claimed, 1)
		r := newCommandRig(t, func(o *store.Options) {
			o.Hooks.BeforeCommit = func([]string) error {
				l := leave.Swap(nil)
				if l == nil {
					return nil
				}
				go func() { got <- (*l)() }()
				return failure
			}
		})
		leave.Store(new(r.cmds.Park(r.peer(agent.LongPoll), command.ClaimRequest{Limit: 1})))
		_, err := r.cmds.Issue(t.Context(), r.by, r.request("cancel_task", cancelPayload))
		if claimed := <-got; (err == nil) != (failure == nil) || (len(claimed) == 1) != (failure == nil) {
			t.Errorf("commit with %v: %v, %+v", failure, err, claimed)
		}
	}
}

func TestOutrankedSessionTakesNothing(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p, request := r.peer(agent.WebSocket), command.ClaimRequest{Limit: 1, Outranked: func() bool { return true }}
	leave := r.cmds.Park(p, request)
	cmd := r.issue("cancel_task", cancelPayload)
	got, err := r.cmds.ClaimPending(t.Context(), p, request)
	if handed := leave(); err != nil || len(handed)+len(got.Claimed) != 0 || r.get(cmd).Status != command.Pending {
		t.Errorf("%+v, %+v, %v: %s", handed, got, err, r.get(cmd).Status)
	}
}

func TestOlderSessionTakesOnlyRetries(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	r.issue("cancel_task", cancelPayload)
	retry := r.issue("retry_task", `{"engine":"celery","task_id":"t","override_args":[],"override_kwargs":{}}`)
	got, err := r.cmds.ClaimPending(t.Context(), r.peer(agent.WebSocket), command.ClaimRequest{Limit: 9, RetryEngines: []string{"celery"}, Serves: []command.Need{}})
	if err != nil || len(got.Claimed) != 1 || got.Claimed[0].Command.ID != retry.ID {
		t.Errorf("%+v, %v", got, err)
	}
}
