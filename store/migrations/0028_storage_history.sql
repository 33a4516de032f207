-- What each root reported last on a day, for as long as inventory.HistoryDays.
CREATE TABLE daemon_storage_days (
  daemon_no   INTEGER NOT NULL REFERENCES daemons (daemon_no) ON DELETE CASCADE,
  day         INTEGER NOT NULL,             -- its beginning in UTC
  root_id     TEXT    NOT NULL,
  total_bytes INTEGER NOT NULL,
  free_bytes  INTEGER NOT NULL,
  PRIMARY KEY (daemon_no, day, root_id)
) STRICT, WITHOUT ROWID;
