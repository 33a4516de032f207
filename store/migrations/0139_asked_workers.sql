-- Starts during a gap are no longer counted. A process is recorded with the time from which tasks can be its own.
ALTER TABLE event_stream_gaps DROP COLUMN unheard_starts;
ALTER TABLE event_stream_processes DROP COLUMN reported;
ALTER TABLE event_stream_processes DROP COLUMN reported_at;
ALTER TABLE event_stream_processes DROP COLUMN heard_since;
ALTER TABLE event_stream_processes ADD COLUMN since INTEGER NOT NULL DEFAULT 0;
UPDATE event_stream_processes AS p SET since = w.metadata ->> 'process_started_at' FROM workers w
WHERE w.project_no = p.project_no AND w.engine = 'celery' AND w.name = p.worker AND w.pid = p.pid
  AND iif(json_valid(w.metadata), json_type(w.metadata, '$.process_started_at') = 'integer', 0);

-- Workers are asked for their queues.
ALTER TABLE workers DROP COLUMN idle_at;
ALTER TABLE workers ADD COLUMN lists_queues INTEGER NOT NULL DEFAULT 0 CHECK (lists_queues IN (0, 1));

-- Tasks that may never run count as overdue, and every end of a process that leaves a task's outcome unknown is the same.
UPDATE tasks SET lost_reason = iif(lost_reason = 'dropped', 'overdue', 'worker_gone')
WHERE task_no IN (SELECT task_no FROM tasks WHERE lost_at IS NOT NULL UNION SELECT task_no FROM tasks WHERE missing_at IS NOT NULL)
  AND lost_reason IN ('dropped', 'process_replaced', 'worker_exited');
