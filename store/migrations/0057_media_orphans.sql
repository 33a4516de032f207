-- Files that no row of room_media needs. One whose last row was deleted may go at once; one that this database never knew, later.
CREATE TABLE room_media_orphans (
  sha256     BLOB    PRIMARY KEY CHECK (length(sha256) = 32),
  keep_until INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TRIGGER room_media_removed AFTER DELETE ON room_media WHEN NOT EXISTS (SELECT 1 FROM room_media WHERE sha256 = OLD.sha256) BEGIN
  INSERT OR REPLACE INTO room_media_orphans VALUES (OLD.sha256, 0);
END;

CREATE TRIGGER room_media_added AFTER INSERT ON room_media BEGIN
  DELETE FROM room_media_orphans WHERE sha256 = NEW.sha256;
END;
