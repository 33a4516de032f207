ALTER TABLE archive_held_refreshes ADD COLUMN taken_since INTEGER;

ALTER TABLE archive_policy_shortfalls ADD COLUMN taken_since INTEGER;
