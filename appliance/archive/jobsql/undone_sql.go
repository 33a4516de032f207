package jobsql

// Undone is true of a row j of archive_jobs that is a refresh whose undo is running or completed.
const Undone = `EXISTS (SELECT 1 FROM archive_jobs u WHERE u.job_no = j.undo_job_no AND u.` + OpenOrCompleted + `)`
