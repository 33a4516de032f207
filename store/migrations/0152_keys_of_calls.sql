-- The index now has keys of each task's arguments, by which a retry finds the work that was sent again.
UPDATE task_segments SET state = 'stale';
