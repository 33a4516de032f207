CREATE INDEX commands_cancels ON commands (project_no, target_id) WHERE action = 'cancel_task';

ALTER TABLE bulk_retries ADD COLUMN unconfirmed INTEGER NOT NULL DEFAULT 0;
UPDATE bulk_retries AS b SET unconfirmed = (SELECT count(*) FROM bulk_retry_tasks t
  CROSS JOIN task_retries x ON x.command_no = t.command_no AND x.named_task_id = x.task_id
  WHERE t.bulk_retry_no = b.bulk_retry_no AND t.status = 'failed' AND x.state = 'unconfirmed')
WHERE failed > 0;
