-- Copies that are read back (archive 11).
CREATE TABLE copies (
  resource_id TEXT    PRIMARY KEY NOT NULL,
  version     INTEGER NOT NULL DEFAULT 0,    -- raised by each commit
  state       TEXT    NOT NULL DEFAULT '{}', -- JSON: identity, findings, the place of a scrub
  wanted      INTEGER NOT NULL DEFAULT 0 CHECK (wanted IN (0, 1, 2)), -- by age, in the hours of scrubs, at once
  aged_from   INTEGER NOT NULL,              -- its last reading
  retry_at    INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE INDEX copies_due ON copies (wanted, aged_from);

-- Apart from the above, which a scrub writes again and again.
CREATE TABLE copy_files (
  resource_id TEXT PRIMARY KEY NOT NULL REFERENCES copies (resource_id) ON DELETE CASCADE,
  files       TEXT NOT NULL -- JSON: size, time and digest of each
) STRICT;
