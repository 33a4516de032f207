-- The files of a folder are stored in parts, so that no step holds or rewrites a million of them at once.
ALTER TABLE copy_files RENAME TO whole_copy_files;

CREATE TABLE copy_files (
  resource_id TEXT NOT NULL REFERENCES copies (resource_id) ON DELETE CASCADE,
  first_path  TEXT NOT NULL, -- a part has the files from this path up to that of the next part
  files       TEXT NOT NULL, -- JSON: size, time and digest of each
  PRIMARY KEY (resource_id, first_path)
) STRICT;

CREATE INDEX copy_files_accepted ON copy_files (resource_id) WHERE instr(files, '"a":true') > 0;

-- The new parts of a large folder wait here until one transaction puts them all in place.
CREATE TABLE pending_copy_files (
  process    INTEGER NOT NULL,
  batch      INTEGER NOT NULL,
  first_path TEXT    NOT NULL,
  files      TEXT    NOT NULL,
  PRIMARY KEY (process, batch, first_path)
) STRICT;

INSERT INTO copy_files (resource_id, first_path, files)
  SELECT resource_id, '', files FROM whole_copy_files WHERE files NOT IN ('null', '[]');

DROP TABLE whole_copy_files;
