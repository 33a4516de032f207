-- Alerts that a channel was spared because it got that of their cause. They are sent if the problem outlasts the cause.
CREATE TABLE notification_deferrals (
  channel_no INTEGER NOT NULL, -- 0: the automation rules
  project_no INTEGER NOT NULL, -- 0: the whole server
  kind       TEXT    NOT NULL,
  key        TEXT    NOT NULL,
  occurrence TEXT    NOT NULL, -- JSON
  PRIMARY KEY (channel_no, project_no, kind, key)
) STRICT;
