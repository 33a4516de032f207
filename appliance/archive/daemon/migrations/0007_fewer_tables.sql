DROP TABLE pending_copy_files;

DROP INDEX copy_files_accepted;

-- A scrub that is under way begins again: earlier releases kept the files in another order, or did not note their state.
UPDATE copies SET state = json_remove(state, '$.place') WHERE state -> 'place' IS NOT NULL;
