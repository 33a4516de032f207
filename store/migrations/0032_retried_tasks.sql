-- A retry's command records which failure it is about, so one rule says whether a task was retried, whoever retried it.
ALTER TABLE commands ADD COLUMN task_finished_at INTEGER;
ALTER TABLE commands ADD COLUMN succeeded_late INTEGER NOT NULL DEFAULT 0 CHECK (succeeded_late IN (0, 1));

-- Bulk retries and rules have recorded the failure. A single retry is about the present one unless the task has ended since.
UPDATE commands AS c SET
  task_finished_at = coalesce(
    (SELECT r.finished_at FROM bulk_retry_tasks r WHERE r.command_no = c.command_no),
    (SELECT u.failed_at FROM automation_commands uc JOIN automation_runs u ON u.run_no = uc.run_no WHERE uc.command_no = c.command_no),
    (SELECT t.finished_at FROM tasks t WHERE t.project_no = c.project_no AND t.engine = c.retry_engine
      AND t.task_id = c.payload ->> 'task_id' AND min(t.finished_at, t.updated_at) <= c.issued_at)),
  succeeded_late = EXISTS (SELECT 1 FROM bulk_retry_tasks r WHERE r.command_no = c.command_no AND r.is_late = 1)
WHERE c.action = 'retry_task';

DROP INDEX bulk_retry_tasks_of_task;
CREATE INDEX bulk_retry_tasks_of_task ON bulk_retry_tasks (task_id) WHERE status IN ('waiting', 'cancelled');
