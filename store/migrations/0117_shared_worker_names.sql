ALTER TABLE workers ADD COLUMN name_shared_since INTEGER;
