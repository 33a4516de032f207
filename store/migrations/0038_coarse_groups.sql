ALTER TABLE failure_groups ADD COLUMN is_coarse INTEGER NOT NULL DEFAULT 0;
UPDATE failure_groups SET is_coarse = 1;
