-- A tree that a comparison must fetch again is marked and not deleted, because a preview may be about to read it.
ALTER TABLE content_trees ADD COLUMN outdated INTEGER NOT NULL DEFAULT 0 CHECK (outdated IN (0, 1));
