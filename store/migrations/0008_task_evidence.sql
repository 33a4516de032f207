-- SQLite checks every row of a STRICT table after each ADD COLUMN, whatever the column. Most of that time goes into the
-- table's CHECK constraints, which the stored rows and these defaults are known to meet.
PRAGMA ignore_check_constraints = ON;
ALTER TABLE tasks ADD COLUMN priority_reported INTEGER NOT NULL DEFAULT 0 CHECK (priority_reported IN (0, 1));
ALTER TABLE tasks ADD COLUMN reconcile_run INTEGER;
ALTER TABLE tasks ADD COLUMN reconcile_answers INTEGER NOT NULL DEFAULT 0;
ALTER TABLE tasks ADD COLUMN reconcile_next_at INTEGER;
PRAGMA ignore_check_constraints = OFF;

-- Retries that still wait were given "normal" for tasks that had no priority. Where the stored task says something else, or
-- there is none, the word was the user's and stays. CASE keeps the JSON functions away from what they would fail on.
UPDATE commands SET payload = json_set(payload, '$.priority', NULL)
WHERE status = 'pending' AND action = 'retry_task' AND CASE WHEN json_valid(payload) THEN
  payload ->> '$.priority' = 'normal' AND EXISTS (
    SELECT 1 FROM tasks t WHERE t.project_no = commands.project_no AND t.engine = commands.payload ->> '$.engine'
      AND t.task_id = commands.payload ->> '$.task_id' AND t.priority = 'normal')
  END;

-- Only reconciliation could make a task pending after it had begun, and these two engines say "pending" of every task
-- without a result. Started again, such tasks are asked about again.
UPDATE tasks SET state = 'started'
WHERE state = 'pending' AND started_at IS NOT NULL AND engine IN ('celery', 'taskiq') AND NOT EXISTS (
  SELECT 1 FROM events e WHERE e.task_no = tasks.task_no AND e.kind IN ('task.succeeded', 'task.failed', 'task.revoked'));
