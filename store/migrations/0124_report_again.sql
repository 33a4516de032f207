-- Up to 0.4.0, nothing recorded which alerts were sent or dismissed. Such trouble is reported once more.
DROP TABLE notification_upgrade;

ALTER TABLE archive_evicted_checks DROP COLUMN past;
