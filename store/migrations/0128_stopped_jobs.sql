-- Up to 0.5.0, a stopped RQ job or an aborted Dramatiq message was stored as a failure. Marking it as cancelled keeps rules and bulk
-- retries from starting it again. A retry that is under way would be withdrawn by the mark, so its task is left alone.
INSERT OR IGNORE INTO cancelled_tasks (project_no, engine, task_id, command_no)
SELECT project_no, engine, task_id, 0 FROM tasks t
WHERE state = 'failure' AND (engine, exception) IN (VALUES ('rq', 'Job stopped by user, work-horse terminated.'), ('dramatiq', 'Abort: '))
  AND NOT EXISTS (SELECT 1 FROM task_retries x
    WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.task_id = t.task_id AND x.state = 'in_progress');
