-- The version of a folder that a refresh found in the copy. Once the job has completed, `jobs restore` can bring it back.
CREATE TABLE archive_replaced (
  job_no  INTEGER PRIMARY KEY REFERENCES archive_jobs (job_no) ON DELETE CASCADE,
  content TEXT NOT NULL, -- its key
  summary BLOB NOT NULL  -- ResourceSummary
) STRICT;

CREATE INDEX archive_replaced_by_content ON archive_replaced (content);
