package command

import "regexp"

// brokerError matches what the agents pass on from redis-py, py-amqp and Celery, and their own mark of a call that timed out.
var brokerError = regexp.MustCompile(`INDETERMINATE|(?i:connection (refused|reset|closed)|broken pipe|no route to host|` +
	`network is unreachable|name or service not known|name resolution|(error -?\d+|timeout) connecting to|timeout (reading|writing)|` +
	`loading the dataset|trying to reconnect)`)

// BlamesBroker reports whether an agent's error says that it had no working connection to its broker.
//
// That is no proof that nothing was published, even if the connection was refused. When kombu loses the reply to a message, it
// connects again and raises only the last error.
func BlamesBroker(errText string) bool { return brokerError.MatchString(errText) }
