-- The ledger: the last word that each channel has had on each case. An entry is kept for a day after its case has ended.
CREATE TABLE notification_cases (
  channel_no      INTEGER NOT NULL, -- 0: automation rules for one trigger; -1: those with needs_attention
  condition       TEXT    NOT NULL,
  key             TEXT    NOT NULL,
  incident_id     BLOB    NOT NULL CHECK (length(incident_id) = 16),
  is_open         INTEGER NOT NULL CHECK (is_open IN (0, 1)),
  stage           TEXT    NOT NULL,
  notified_at     INTEGER NOT NULL,
  notification_no INTEGER NOT NULL, -- 0: the ledger has written no message
  is_lost         INTEGER NOT NULL CHECK (is_lost IN (0, 1)), -- that message is dead, and the channel has worked since
  facts           TEXT    NOT NULL, -- JSON object: the subject, and the words for its end
  PRIMARY KEY (channel_no, condition, key)
) STRICT, WITHOUT ROWID;
CREATE TRIGGER notification_channel_deleted AFTER DELETE ON notification_channels BEGIN
  DELETE FROM notification_cases WHERE channel_no = old.channel_no;
END;

-- The cases that a message is about, by which messages about the same stay in order.
CREATE TABLE notification_subjects (
  channel_no      INTEGER NOT NULL,
  subject         TEXT    NOT NULL,
  notification_no INTEGER NOT NULL REFERENCES notifications (notification_no) ON DELETE CASCADE,
  PRIMARY KEY (notification_no, subject)
) STRICT, WITHOUT ROWID;
CREATE INDEX notification_subjects_by_subject ON notification_subjects (channel_no, subject, notification_no);

-- Has a row from the upgrade to the ledger until the cases from before it are taken over.
CREATE TABLE notification_upgrade (
  upgraded_at INTEGER NOT NULL
) STRICT;

INSERT INTO notification_upgrade (upgraded_at) SELECT CAST(unixepoch('subsec') * 1000000 AS INTEGER)
WHERE EXISTS (SELECT 1 FROM notification_rules) OR EXISTS (SELECT 1 FROM automation_rules);

-- Agents, brokers and daemons that were owed an all-clear had their id for a key.
INSERT OR IGNORE INTO notification_cases
  (channel_no, condition, key, incident_id, is_open, stage, notified_at, notification_no, is_lost, facts)
SELECT o.channel_no, c.condition,
  CASE c.condition WHEN 'agent_offline' THEN 'agent-' || c.key WHEN 'daemon_offline' THEN 'daemon_offline-' || c.key
    WHEN 'broker_unreachable' THEN coalesce((SELECT format('broker-%s-%s-%s-%s-%s-%s', substr(p, 1, 8), substr(p, 9, 4), substr(p, 13, 4),
      substr(p, 17, 4), substr(p, 21), engine) FROM (SELECT lower(hex(projects.id)) AS p, engine FROM brokers JOIN projects USING (project_no)
      WHERE brokers.id = unhex(c.key, '-'))), c.key)
    ELSE c.key END,
  randomblob(16), 1, c.stage, c.notified_at, 0, 0,
  CASE WHEN c.condition IN ('agent_offline', 'daemon_offline', 'broker_unreachable') THEN json_object('id', c.key, 'project_no',
    coalesce((SELECT project_no FROM agents WHERE id = unhex(c.key, '-')), (SELECT project_no FROM brokers WHERE id = unhex(c.key, '-')), 0))
  ELSE '{}' END
FROM notification_conditions c
JOIN (SELECT rule_no, channel_no FROM notification_rule_channels UNION ALL VALUES (0, 0), (0, -1)) o USING (rule_no);

DROP TABLE notification_conditions;
