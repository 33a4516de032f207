-- Copies that were intact and are no longer listed so. A row stays until its copy is back, turns out to be no loss, or is dismissed.
CREATE TABLE archive_absences (
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  resource_id TEXT    NOT NULL,
  content     TEXT    NOT NULL,             -- its key
  summary     BLOB    NOT NULL,             -- ResourceSummary, as it was last listed intact
  archived    INTEGER NOT NULL CHECK (archived IN (0, 1)), -- a job made or verified it
  state       TEXT    NOT NULL CHECK (state IN ('unconfirmed', 'unlisted', 'lacking', 'gone')),
  due         INTEGER NOT NULL CHECK (due IN (0, 1, 2)), -- its daemon is to be asked: 1 now, 2 after a pause
  alert       TEXT    NOT NULL CHECK (alert IN ('', 'missing', 'lost')),
  since       INTEGER NOT NULL,
  PRIMARY KEY (daemon_no, resource_id, content)
) STRICT;

CREATE INDEX archive_absences_by_content ON archive_absences (content);
CREATE INDEX archive_absences_alerts ON archive_absences (alert, daemon_no, since) WHERE alert <> '';
