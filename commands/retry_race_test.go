package commands

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

func TestOnlyOneOfSimultaneousRetriesIsSent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m := s.Mint("web")
	s.Stop()
	s.Write(`INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, finished_at, created_at, updated_at)
		SELECT randomblob(16), 1, 'celery', 'r' || value, 'refund', 'normal', 'failure', ?1, ?1, ?1 FROM json_each('[0,1,2,3,4]')`, s.Now().UnixMicro())
	s.Restart()
	s.CeleryWorker(m, "w@vm")

	for i := range 5 {
		var sent atomic.Int32
		var users sync.WaitGroup
		for range 4 {
			users.Go(func() {
				var out, talk bytes.Buffer
				stdio := cli.Stdio{Out: &out, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
				if Execute(t.Context(), []string{"tasks", "retry", fmt.Sprint("celery:r", i)}, stdio, cli.Assets{}) != cli.ExitConflict {
					sent.Add(1)
				}
			})
		}
		users.Wait()
		if n := sent.Load(); n != 1 {
			t.Errorf("%d retries of task %d were sent", n, i)
		}
	}
}
