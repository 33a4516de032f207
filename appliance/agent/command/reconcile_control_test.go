package command_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func TestTaskiqIsBelievedOnlyIfItKnowsThatAMadeUpTaskHasNoResult(t *testing.T) {
	t.Parallel()
	for ofMadeUpTask, want := range map[string]string{"pending": "success", "success": "started", "unknown": "started"} {
		r := reconciler(t)
		r.report(r.agent, map[string][]string{"taskiq": {}})
		r.begin(startedFor+time.Second, "real")
		r.setup(func(tx *store.Tx) error {
			_, err := tx.Exec(`UPDATE tasks SET engine = 'taskiq'`)
			return err
		})
		asked := r.asks("success")
		p := r.peer(agent.WebSocket)
		for _, c := range r.claim(p, 5).Claimed {
			asked = append(asked, *c.Command.TargetID)
			r.apply(p, c.Command.ID.String(), `{"status":"success","result":{"engine_state":"`+ofMadeUpTask+`"}}`)
		}
		r.clock.Advance(10 * time.Minute)
		asked = append(asked, r.asks("success")...)
		var state string
		testkit.NoError(t, r.db.View(t.Context(), func(tx store.Reader) error { return tx.QueryRow(`SELECT state FROM tasks`).Scan(&state) }))
		if state != want || fmt.Sprint(asked) != "[real taskiq:signalbox-control real]" {
			t.Errorf("with %s for a made-up task, the real one is %s after the questions %v", ofMadeUpTask, state, asked)
		}
	}
}
