-- A broker that was connected before stays read-only.
ALTER TABLE brokers ADD COLUMN control INTEGER NOT NULL DEFAULT 0 CHECK (control IN (0, 1));
