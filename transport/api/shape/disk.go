package shape

// Disk is what takes the data directory's disk, how that grows, and what limits it.
type Disk struct {
	Usage        []DiskPart    `json:"usage" doc:"Largest first; the parts of the database are estimates"`
	UsageText    string        `json:"usage_text"`
	Forecast     *DiskForecast `json:"forecast" doc:"null until there are 3 hours of measurements"`
	ForecastText string        `json:"forecast_text"`
	History      HistoryLimit  `json:"history"`
}

// DiskPart is something that takes space.
type DiskPart struct {
	Part  string `json:"part"`
	Label string `json:"label"`
	Bytes int64  `json:"bytes"`
}

// DiskForecast continues the growth of the last day.
type DiskForecast struct {
	MeasuredHours  int      `json:"measured_hours"`
	DatabaseGrowth int64    `json:"database_bytes_per_day"`
	OtherGrowth    int64    `json:"other_bytes_per_day" doc:"Attachments and other programs' files"`
	DaysLeft       *float64 `json:"days_left" doc:"Until the disk is full; null: more than a year"`
	BackupDaysLeft *float64 `json:"backup_days_left" doc:"Until backups on this disk run out of room"`
	LimitDaysLeft  *float64 `json:"limit_days_left" doc:"Until the size limit is reached"`
	FittingDays    *float64 `json:"fitting_retention_days" doc:"null while no history arrives"`
}

// HistoryLimit is the size of the database at which history is deleted.
type HistoryLimit struct {
	Limit        *string `json:"limit" doc:"auto, off or a size; null: not chosen since the upgrade"`
	Configured   bool    `json:"configured" doc:"It is set by agent.history_size_limit"`
	LimitBytes   int64   `json:"limit_bytes" doc:"0: none"`
	AutoBytes    int64   `json:"auto_bytes" doc:"What auto is or would be"`
	UsedBytes    int64   `json:"used_bytes" doc:"The database without its free pages"`
	PrunedTasks  int64   `json:"pruned_tasks"`
	PrunedEvents int64   `json:"pruned_events"`
	PrunedAt     *Time   `json:"pruned_at"`
	Text         string  `json:"text"`
}

// SetHistoryLimit chooses the size limit.
type SetHistoryLimit struct {
	Limit  string `json:"limit" check:"required" doc:"auto, off, or a size of at least 8MiB, such as 20GiB"`
	DryRun bool   `json:"dry_run,omitzero" doc:"Only report what it would mean"`
}

// HistoryLimitEffect is what a limit means for the database as it is.
type HistoryLimitEffect struct {
	LimitBytes  int64 `json:"limit_bytes" doc:"0: none"`
	ExcessBytes int64 `json:"excess_bytes" doc:"Up to about this much history is deleted at once"`
}
