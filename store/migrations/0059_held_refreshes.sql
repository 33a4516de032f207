ALTER TABLE archive_jobs ADD COLUMN undo_job_no INTEGER REFERENCES archive_jobs (job_no);
ALTER TABLE archive_preview_files ADD COLUMN old_bytes INTEGER;
CREATE INDEX archive_previews_by_job ON archive_previews (job_no) WHERE job_no IS NOT NULL;
CREATE INDEX archive_preview_files_changed ON archive_preview_files (preview_no) WHERE change <> '';
CREATE TABLE archive_held_refreshes (
  batch_no         INTEGER NOT NULL REFERENCES archive_policies (batch_no) ON DELETE CASCADE,
  resource_id      TEXT    NOT NULL,
  target_daemon_no INTEGER NOT NULL,
  content          TEXT    NOT NULL,
  preview_no       INTEGER NOT NULL REFERENCES archive_previews (preview_no),
  why              TEXT    NOT NULL,
  held_at          INTEGER NOT NULL,
  approved         INTEGER NOT NULL CHECK (approved IN (0, 1)),
  PRIMARY KEY (batch_no, resource_id, target_daemon_no)
) STRICT, WITHOUT ROWID;
