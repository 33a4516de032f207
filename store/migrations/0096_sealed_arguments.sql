ALTER TABLE commands ADD COLUMN sealed BLOB;
ALTER TABLE schedules ADD COLUMN sealed BLOB;
ALTER TABLE pending_fires ADD COLUMN sealed BLOB;
