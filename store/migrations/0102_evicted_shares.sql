-- The files of an eviction may be expected in several folders.
CREATE TABLE archive_evicted_checks_new (
  job_no      INTEGER NOT NULL REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  daemon_no   INTEGER NOT NULL,
  resource_id TEXT    NOT NULL,
  copy_state  TEXT    NOT NULL,
  search_from INTEGER,
  past        TEXT    NOT NULL DEFAULT '' CHECK (past IN ('', 'unchecked', 'dismissed')),
  missing     BLOB    NOT NULL,
  dismissed   BLOB    NOT NULL,
  share       BLOB
) STRICT;

-- Files that count as missing may be in another folder.
INSERT INTO archive_evicted_checks_new (job_no, daemon_no, resource_id, copy_state, search_from, past, missing, dismissed)
  SELECT job_no, daemon_no, resource_id, copy_state, iif(length(missing) > length(dismissed), -1, search_from), past, missing, dismissed
  FROM archive_evicted_checks;
DROP TABLE archive_evicted_checks;
ALTER TABLE archive_evicted_checks_new RENAME TO archive_evicted_checks;

CREATE INDEX archive_evicted_checks_by_job ON archive_evicted_checks (job_no);
CREATE INDEX archive_evicted_checks_by_folder ON archive_evicted_checks (daemon_no, resource_id);
