-- The bounds of when a segment's tasks succeeded or failed; NULL if none has.
ALTER TABLE task_segments ADD COLUMN first_finished_at INTEGER;
ALTER TABLE task_segments ADD COLUMN last_finished_at INTEGER;

UPDATE task_segments SET state = 'stale';
