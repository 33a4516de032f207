-- The ledger of notifications remembers what was reported. A policy only keeps what is unmet.
CREATE TABLE archive_policy_shortfalls (
  batch_no  INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  name      TEXT    NOT NULL, -- empty: a problem of the whole policy
  verdict   TEXT    NOT NULL CHECK (verdict IN ('unmet', 'waiting', 'met')),
  kind      TEXT    NOT NULL, -- of reason
  why       TEXT    NOT NULL,
  since     INTEGER NOT NULL,
  source_no INTEGER NOT NULL, -- these three: of the item that has failed or cannot start, or 0
  target_no INTEGER NOT NULL,
  job_no    INTEGER NOT NULL,
  PRIMARY KEY (batch_no, name)
) STRICT, WITHOUT ROWID;

-- What was reported is there at the first check, so that it is not reported again. The next plan corrects the reasons.
INSERT INTO archive_policy_shortfalls
SELECT batch_no, r.name, 'unmet', '', p.unmet_why, p.unmet_since, 0, 0, 0
FROM archive_policy_reported r JOIN archive_policies p USING (batch_no) WHERE p.unmet_since IS NOT NULL;

INSERT OR REPLACE INTO archive_policy_shortfalls
SELECT h.batch_no, r.name, 'unmet', 'held', h.why, h.held_at, 0, 0, 0
FROM archive_held_refreshes h JOIN archive_policies p USING (batch_no) JOIN daemons d ON d.id = unhex(p.rule ->> 'source', '-')
  JOIN daemon_resources r ON r.daemon_no = d.daemon_no AND r.resource_id = h.resource_id
WHERE NOT h.approved;

DROP TABLE archive_policy_reported;
ALTER TABLE archive_policies DROP COLUMN told_at;
