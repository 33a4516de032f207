package agent

// Statements that tests run by themselves.
var (
	APIKeyByID       = apiKeyByID
	InsertTransition = insertTransition
	RevokeAgent      = revokeAgent
	SetSlotOnline    = setSlotOnline
	SetWorkerDetails = setWorkerDetails
	SilenceWorkers   = silenceWorkers
	TouchAgent       = touchAgent
)
