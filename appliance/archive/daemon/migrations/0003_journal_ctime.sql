-- Size and mtime do not show an edit that keeps both.
ALTER TABLE journal ADD COLUMN ctime_ns INTEGER NOT NULL DEFAULT 0;
