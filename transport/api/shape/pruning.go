package shape

// Pruning says whether old history and backups are being deleted.
type Pruning struct {
	Paused      bool      `json:"paused"`
	Reason      *string   `json:"reason"`
	ClockBehind bool      `json:"clock_behind" doc:"The clock is over 7 days behind, so schedules are paused too. Resuming confirms its date"`
	Settings    []Setting `json:"settings" doc:"The settings in effect for retention, passwords and allowlists"`
}

// Setting is a key of the configuration.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value" doc:"In TOML syntax"`
}
