package shape

// OffsiteStatus is how the uploads to the bucket stand.
type OffsiteStatus struct {
	LastAt   *Time   `json:"last_at" doc:"When this server's newest backup in the bucket was made"`
	TestedAt *Time   `json:"tested_at" doc:"Of the last restore test that passed"`
	Pending  int     `json:"pending" doc:"Backups that are still to be sent"`
	Stopped  bool    `json:"stopped" doc:"Another server has taken over"`
	Problem  *string `json:"problem"`
}

// OffsiteBackups is the bucket as the server last saw it.
type OffsiteBackups struct {
	Location string          `json:"location"`
	Status   OffsiteStatus   `json:"status"`
	Items    []OffsiteBackup `json:"items"`
}

// OffsiteBackup is a finished backup in the bucket.
type OffsiteBackup struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	SizeBytes int64  `json:"size_bytes" doc:"Of the database, uncompressed"`
	CreatedAt *Time  `json:"created_at"`
	Scheduled bool   `json:"scheduled" doc:"Subject to retention"`
	Abandoned bool   `json:"abandoned" doc:"A restore went back to before it, so a recovery skips it"`
	Damaged   bool   `json:"damaged" doc:"Its manifest cannot be read, so only its id is known"`
	Foreign   bool   `json:"foreign" doc:"Not of this server's history, such as a clone's"`
}

// UseReplica names a generation of the Litestream replica.
type UseReplica struct {
	Generation int `json:"generation" check:"required,min=1,max=10000" doc:"1 for the configured URL, 2 for URL-2, and so on"`
}

// ReplicaUse says whether the server may write to that generation.
type ReplicaUse struct {
	Granted bool `json:"granted" doc:"False if another server writes to it"`
}

// TakeOver names the server that was the owner before.
type TakeOver struct {
	FromHost string `json:"from_host"`
}

// BackupsQuery is the query of the list of backups.
type BackupsQuery struct {
	Refresh bool `json:"refresh" doc:"List the off-site bucket first, waiting up to 10 seconds; otherwise it is shown as of the last hourly check"`
}
