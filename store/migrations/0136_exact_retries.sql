-- What the Python module has reported of a Celery task's latest failure (task/failure_reports.go).
CREATE TABLE failure_reports (
  task_no    INTEGER PRIMARY KEY REFERENCES tasks (task_no) ON DELETE CASCADE,
  route      TEXT    NOT NULL,              -- the queue of a rebuilt retry; '': unknown
  steps      INTEGER NOT NULL,              -- that wait for the task
  in_chord   INTEGER NOT NULL,
  is_first   INTEGER NOT NULL,              -- Celery's own retries have not changed the message
  left_out   TEXT    NOT NULL,              -- why the report had no message
  is_retried INTEGER NOT NULL,              -- so the message is to be deleted once the work is done
  sealed     BLOB                           -- the message, encrypted under the master secret
) STRICT;
CREATE INDEX failure_reports_retried ON failure_reports (task_no) WHERE is_retried AND sealed IS NOT NULL;

-- How the server takes the reports of a project's workers.
CREATE TABLE report_queues (
  project_no INTEGER PRIMARY KEY REFERENCES projects (project_no),
  problem    TEXT    NOT NULL DEFAULT '',
  lost       INTEGER NOT NULL DEFAULT 0,    -- failures that workers could not report, and reports that could not be read
  lost_at    INTEGER
) STRICT;

ALTER TABLE task_retries ADD COLUMN is_exact INTEGER NOT NULL DEFAULT 0;
ALTER TABLE task_retries ADD COLUMN end_state TEXT;

-- The handler mark_steps noted in the second line of a traceback whether steps followed. That becomes a report without a message.
INSERT INTO failure_reports (task_no, route, steps, in_chord, is_first, left_out, is_retried)
SELECT task_no, '', instr(note, '(later steps did not run)') > 0, 0, 1, '', 0
FROM (SELECT task_no, substr(traceback, instr(traceback, char(10)) + 1, 40) AS note FROM tasks WHERE engine = 'celery' AND state = 'failure')
WHERE instr(note, '(later steps did not run)') > 0 OR instr(note, '(no steps follow)') > 0;
