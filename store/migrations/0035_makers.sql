-- Who made or changed what acts later, as far as the audit log and the tables still tell.
CREATE TABLE makers (
  target_id BLOB    NOT NULL CHECK (length(target_id) = 16),
  principal TEXT    NOT NULL,
  created   INTEGER NOT NULL CHECK (created IN (0, 1)),
  acted_at  INTEGER NOT NULL,
  audit_no  INTEGER NOT NULL,
  PRIMARY KEY (target_id, principal)
) STRICT, WITHOUT ROWID;

INSERT INTO makers (target_id, principal, created, acted_at, audit_no)
WITH acts (action, created) AS (VALUES
  ('api_key.created', 1), ('registration_key.created', 1), ('invitation.created', 1), ('agent.token.minted', 1),
  ('notification.channel.created', 1), ('notification.channel.updated', 0),
  ('notification.rule.created', 1), ('notification.rule.updated', 0),
  ('rule.created', 1), ('rule.updated', 0), ('rule.reset', 0),
  ('schedule.created', 1), ('schedule.updated', 0), ('schedule.enabled', 0), ('command.bulk_retry.resumed', 0),
  ('archive.policy.create', 1), ('archive.policy.update', 0), ('archive.policy.enable', 0), ('archive.batch.resume', 0), ('route.create', 1),
  ('person.created', 1), ('person.enabled', 0), ('person.password.set', 0), ('person.password_link.created', 0), ('person.role.changed', 0),
  ('membership.granted', 0), ('membership.updated', 0))
SELECT unhex(l.target_id, '-'), coalesce(l.user_id, ''), max(a.created), max(l.occurred_at), max(l.audit_no)
FROM audit_log l JOIN acts a USING (action)
WHERE l.outcome = 'allow' AND length(unhex(l.target_id, '-')) = 16
GROUP BY 1, 2;

-- Only the newest key of a room agent works. SQLite takes the other columns from the row that has the maximum.
INSERT INTO makers (target_id, principal, created, acted_at, audit_no)
SELECT unhex(target_id, '-'), coalesce(iif(json_valid(metadata), metadata ->> 'registration_key_id', NULL), user_id, ''), 1, occurred_at,
  max(audit_no)
FROM audit_log
WHERE action IN ('room_agent.registered', 'room_agent.rotated') AND outcome = 'allow' AND length(unhex(target_id, '-')) = 16
GROUP BY 1
ON CONFLICT DO NOTHING;

-- Whoever accepted an invitation got access from its maker.
INSERT INTO makers (target_id, principal, created, acted_at, audit_no)
SELECT unhex(l.user_id, '-'), m.principal, 0, l.occurred_at, l.audit_no
FROM audit_log l JOIN makers m ON m.target_id = unhex(l.target_id, '-')
WHERE l.action = 'invitation.accepted' AND l.outcome = 'allow' AND length(unhex(l.user_id, '-')) = 16
ON CONFLICT DO NOTHING;

-- These columns reach further back than the audit log.
INSERT INTO makers (target_id, principal, created, acted_at, audit_no)
SELECT id, settings_by, 0, updated_at, 0 FROM notification_channels WHERE settings_by <> ''
UNION ALL SELECT id, made_by, 0, updated_at, 0 FROM automation_rules WHERE true
ON CONFLICT DO NOTHING;

-- A policy's jobs run in the name of whoever enabled it last; where the audit log no longer tells, of whoever created it.
WITH enablers AS MATERIALIZED (SELECT unhex(target_id, '-') AS id, user_id, max(audit_no) FROM audit_log
  WHERE action = 'archive.policy.enable' AND outcome = 'allow' GROUP BY 1)
UPDATE archive_batches SET started_by = coalesce((SELECT e.user_id FROM enablers e WHERE e.id = archive_batches.id), created_by)
WHERE batch_no IN (SELECT batch_no FROM archive_policies WHERE enabled);
