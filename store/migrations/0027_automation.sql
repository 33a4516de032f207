-- Rules that act: what they watch for and what they do is in definition.
CREATE TABLE automation_rules (
  rule_no     INTEGER PRIMARY KEY AUTOINCREMENT,
  id          BLOB    NOT NULL UNIQUE CHECK (length(id) = 16),
  project_no  INTEGER NOT NULL REFERENCES projects (project_no),
  name        TEXT    NOT NULL CHECK (length(name) BETWEEN 1 AND 100),
  trigger     TEXT    NOT NULL,
  definition  TEXT    NOT NULL,             -- JSON object: see appliance/agent/rule/definition.go
  is_enabled  INTEGER NOT NULL CHECK (is_enabled IN (0, 1)),
  made_by     TEXT    NOT NULL,             -- the principal with whose rights it acts
  strikes     INTEGER NOT NULL,             -- runs in a row that failed or did not help
  stopped_at  INTEGER,                      -- by its circuit breaker
  stopped_why TEXT    NOT NULL,
  created_at  INTEGER NOT NULL,
  updated_at  INTEGER NOT NULL,
  UNIQUE (project_no, name)
) STRICT;

-- What a rule has seen so far of one task name, worker, queue or agent.
CREATE TABLE automation_watches (
  rule_no INTEGER NOT NULL REFERENCES automation_rules (rule_no) ON DELETE CASCADE,
  engine  TEXT    NOT NULL,
  subject TEXT    NOT NULL,
  since   INTEGER NOT NULL,
  last_at INTEGER NOT NULL,
  measure INTEGER NOT NULL,                 -- failures since then, or the latest depth
  next_at INTEGER,                          -- of a deep queue: when the rule fires; NULL: not before the queue has been shallow
  PRIMARY KEY (rule_no, engine, subject)
) STRICT, WITHOUT ROWID;

-- One row for each time that a rule fired.
CREATE TABLE automation_runs (
  run_no     INTEGER PRIMARY KEY AUTOINCREMENT,
  id         BLOB    NOT NULL CHECK (length(id) = 16),
  project_no INTEGER NOT NULL REFERENCES projects (project_no),
  rule_no    INTEGER REFERENCES automation_rules (rule_no) ON DELETE SET NULL,
  rule_name  TEXT    NOT NULL,
  action     TEXT    NOT NULL,
  engine     TEXT    NOT NULL,
  subject    TEXT    NOT NULL,              -- name of the task, queue or agent
  target     TEXT    NOT NULL,              -- id of the task or name of the worker that is acted on; '': none
  agent_no   INTEGER,                       -- that reported the cause
  failed_at  INTEGER,                       -- of a retry: the task's finished_at, which tells one of its failures from the next
  depth      INTEGER NOT NULL,              -- of the queue when the rule fired
  step       INTEGER NOT NULL,              -- the number of a retry in its chain, or the size that a pool was grown to
  repeats    INTEGER NOT NULL,              -- above 0: the row stands for that many causes beyond the budget
  reason     TEXT    NOT NULL,
  state      TEXT    NOT NULL CHECK (state IN ('waiting', 'acting', 'done', 'helped', 'no_help', 'failed', 'skipped')),
  outcome    TEXT    NOT NULL,
  created_at INTEGER NOT NULL,
  due_at     INTEGER,                       -- when it is looked at next
  acted_at   INTEGER,
  ended_at   INTEGER,
  CHECK ((state IN ('waiting', 'acting')) = (due_at IS NOT NULL)),
  CHECK ((due_at IS NULL) = (ended_at IS NOT NULL))
) STRICT;
CREATE INDEX automation_runs_due ON automation_runs (due_at) WHERE due_at IS NOT NULL;
CREATE INDEX automation_runs_by_project ON automation_runs (project_no, created_at, id);
CREATE INDEX automation_runs_by_rule ON automation_runs (rule_no, created_at, id);
CREATE INDEX automation_runs_acted ON automation_runs (rule_no, acted_at) WHERE acted_at IS NOT NULL;
-- One failure gets one retry, whatever the number of rules.
CREATE UNIQUE INDEX automation_runs_of_target ON automation_runs (project_no, engine, target, failed_at);

-- The commands that runs have issued.
CREATE TABLE automation_commands (
  command_no INTEGER PRIMARY KEY REFERENCES commands (command_no) ON DELETE CASCADE,
  run_no     INTEGER NOT NULL REFERENCES automation_runs (run_no) ON DELETE CASCADE
) STRICT;
CREATE INDEX automation_commands_of_run ON automation_commands (run_no);
