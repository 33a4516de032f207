-- The bounds now cover unfinished tasks too.
ALTER TABLE task_segments RENAME COLUMN first_finished_at TO first_active_at;
ALTER TABLE task_segments RENAME COLUMN last_finished_at TO last_active_at;

UPDATE task_segments SET state = 'stale';
