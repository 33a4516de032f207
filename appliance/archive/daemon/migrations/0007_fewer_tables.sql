DROP TABLE departed_files;

DROP TABLE pending_copy_files;
