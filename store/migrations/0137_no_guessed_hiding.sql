-- The worker says which arguments are hidden, so nothing is learned from comparisons any more.
DROP TABLE hiding_task_names;
ALTER TABLE tasks DROP COLUMN argument_facts;
