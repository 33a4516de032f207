-- Failures whose notification waits a few seconds for the name of their task.
CREATE TABLE notification_unnamed (
  event_no   INTEGER PRIMARY KEY,
  due_at     INTEGER NOT NULL,
  occurrence TEXT    NOT NULL -- JSON
) STRICT;
CREATE INDEX notification_unnamed_due ON notification_unnamed (due_at);
