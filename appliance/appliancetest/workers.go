package appliancetest

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// CeleryWorker connects a process of the agent that reports itself as a Celery worker with default settings on the queue mail.
// On the system's clock it keeps beating until its socket is closed. A test that moves the clock sends the heartbeats itself,
// because one that is signed just before a jump would be refused.
func (s *Server) CeleryWorker(m *Minted, name string) *agentclient.WS {
	s.t.Helper()
	ws := Connect(s.t, s.With(m, func(c *agentclient.Config) { c.WorkerID, c.WorkerPID = uuid.NewString(), new(int64(1)) }))
	details := fmt.Sprintf(`{%q:{"active":[],"active_queues":["mail"],"registered":["mail.send [rate_limit=1/s]"],
		"conf":{"task_acks_late":false,"task_time_limit":null},"stats":{"pid":1,"uptime":5,"prefetch_count":8,
		"pool":{"implementation":"celery.concurrency.prefork:TaskPool","max-concurrency":2,"processes":[2,3],"timeouts":[0,90]}}}}`, name)
	if err := ws.SendJSON(agentwire.TypeHeartbeat, uuid.NewString(),
		fmt.Sprintf(`{"adapter_health":{"celery.broker_type":"redis","celery.worker_details":%q}}`, details)); err != nil {
		s.t.Fatal(err)
	}
	s.Eventually("worker "+name+" is online", func() bool {
		return s.Count(`SELECT count(*) FROM workers WHERE name = ? AND state = 'online' AND slot_no IS NOT NULL`, name) == 1
	})
	if s.loops == nil {
		s.keepBeating(ws)
	}
	return ws
}

// keepBeating keeps a worker online however long a busy machine takes over the test.
func (s *Server) keepBeating(ws *agentclient.WS) {
	ticker := time.NewTicker(min(ws.Heartbeat, s.Config.Agent.OfflineTimeout.Std()/3))
	testEnded := s.t.Context().Done()
	go func() {
		defer ticker.Stop()
		for {
			select {
			case <-testEnded:
				return
			case <-ticker.C:
			}
			if err := ws.SendJSON(agentwire.TypeHeartbeat, uuid.NewString(), agentclient.Heartbeat); err != nil {
				return
			}
		}
	}()
}

// WriteDepartedWorkers stores n Celery workers of the queue mail, pod-00001 and so on, that were shut down two days ago, in pairs.
// It restarts the server.
func (s *Server) WriteDepartedWorkers(n int) {
	s.t.Helper()
	s.Stop()
	defer s.Restart()
	s.Write(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1)
		INSERT INTO workers (id, project_no, engine, name, queues, state, offline_reason, offline_since, last_heartbeat, created_at, updated_at)
		SELECT randomblob(16), 1, 'celery', format('pod-%05d', i), '["mail"]', 'offline', 'shutdown', ?2 - i / 2, ?2, ?2, ?2 FROM n`,
		n, s.Now().AddDate(0, 0, -2).UnixMicro())
}
