package agent

// TouchAgent lets tests run the statement by itself.
var TouchAgent = touchAgent
