package access

// APIKeyByID lets tests run the statement by itself.
var APIKeyByID = apiKeyByID
