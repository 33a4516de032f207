CREATE TABLE saved_views (
  principal TEXT NOT NULL,                  -- "local", or the UUID of a person or an API key
  name      TEXT NOT NULL CHECK (length(name) BETWEEN 1 AND 60),
  address   TEXT NOT NULL,                  -- path and query below the console's base
  PRIMARY KEY (principal, name)
) STRICT;
