-- Without it, reading each chunk of a content tree went through all chunks before it.
CREATE INDEX inventory_staging_by_index ON inventory_staging (request_no, last_index) WHERE last_index >= 0 AND entries > 0;
