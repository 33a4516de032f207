package command

import "regexp"

// brokerError matches what the agents pass on from redis-py, py-amqp and Celery, and their own mark of a call that timed out.
var brokerError = regexp.MustCompile(`INDETERMINATE|(?i:connection (refused|reset|closed)|broken pipe|no route to host|` +
	`network is unreachable|name or service not known|name resolution|(error -?\d+|timeout) connecting to|timeout (reading|writing)|` +
	`loading the dataset|trying to reconnect|used memory > 'maxmemory'|read only replica|not enough good replicas|persist (on|to) disk|` +
	`errors writing to the AOF)`)

// BlamesBroker reports whether an agent's error says that it had no working connection to its broker, or that Redis refused all writes.
//
// That is no proof that nothing was published, even if the connection was refused. When kombu loses the reply to a message, it
// connects again and raises only the last error.
func BlamesBroker(errText string) bool { return brokerError.MatchString(errText) }

// brokenCall matches the errors of redis-py and py-amqp for a connection that was open and then broke.
var brokenCall = regexp.MustCompile(`Connection reset by peer|Connection closed by server|Broken pipe|Error while reading from|` +
	`while writing to socket|Timeout (reading from|writing to)|Server unexpectedly closed`)

// BrokeOff reports whether an agent's error says that a call to its broker ended without a reply. The broker may have taken the
// message, although agents mark only their own timeouts as indeterminate.
func BrokeOff(errText string) bool { return brokenCall.MatchString(errText) }
