package agent

// Statements that tests run by themselves.
var (
	APIKeyByID = apiKeyByID
	TouchAgent = touchAgent
)
