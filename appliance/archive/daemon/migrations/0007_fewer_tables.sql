DROP TABLE pending_copy_files;

DROP INDEX copy_files_accepted;
