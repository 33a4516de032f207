package shape

// SetBroker sets up the broker of an engine, or changes the fields that it names.
type SetBroker struct {
	Engine    string   `json:"engine,omitzero" check:"enum=celery|rq|dramatiq|huey|arq|taskiq" doc:"Default: celery"`
	URL       string   `json:"url,omitzero" limit:"bytes=2000" doc:"As in Celery's broker_url. Required the first time; never returned"`
	CA        string   `json:"ca,omitzero" limit:"bytes=65536" doc:"PEM certificates to trust instead of the system's. Replaced whenever url is given"`
	KeyPrefix *string  `json:"key_prefix,omitzero" limit:"bytes=255" doc:"Redis: Celery's global_keyprefix, RQ_KEY_PREFIX or Dramatiq's namespace"`
	Separator *string  `json:"separator,omitzero" limit:"bytes=255" doc:"Redis: Celery's sep, if it is not recognised"`
	Queues    []string `json:"queues,omitzero" check:"max=100" limit:"eachbytes=255" doc:"Counted even if no agent has reported them"`
	Events    *bool    `json:"events,omitzero" doc:"Celery: listen to its events, which show tasks and workers without an agent"`
	Control   *bool    `json:"control,omitzero" doc:"Celery: let the server write to the broker, to ask and control workers and to send exact retries. Turns events on"`
}

// Broker is a broker that the server reads.
type Broker struct {
	ID           string        `json:"id"`
	Engine       string        `json:"engine"`
	Kind         string        `json:"kind" limit:"enum=redis|amqp"`
	Target       string        `json:"target" doc:"The URL without user, password and options"`
	KeyPrefix    string        `json:"key_prefix"`
	Separator    string        `json:"separator"`
	Queues       []string      `json:"queues"`
	State        string        `json:"state" limit:"enum=connected|unreachable"`
	Error        *string       `json:"error" doc:"Why the last read failed"`
	Warning      *string       `json:"warning" doc:"What the last read could not count, why the broker refuses new tasks, and which reports of failures are missing"`
	FailingSince *Time         `json:"failing_since"`
	NeverRead    bool          `json:"never_read" doc:"No read of this target has succeeded yet"`
	Events       *BrokerEvents `json:"events" doc:"null unless the server is to listen to Celery's events"`
	Control      bool          `json:"control" doc:"The server may write to the broker"`
	CheckedAt    Time          `json:"checked_at"`
	CreatedAt    Time          `json:"created_at"`
	UpdatedAt    Time          `json:"updated_at"`
}

// BrokerEvents is how the server listens to Celery's events.
type BrokerEvents struct {
	State   string    `json:"state" limit:"enum=listening|interrupted"`
	Since   *Time     `json:"since"`
	Problem *string   `json:"problem" doc:"Why it is interrupted, or what it skips or may miss while listening"`
	Gaps    EventGaps `json:"gaps"`
}

// EventGaps are the times in which the server did not listen to Celery's events.
type EventGaps struct {
	Count   int64      `json:"count"`
	Seconds float64    `json:"seconds" doc:"Of all together"`
	Latest  []EventGap `json:"latest" doc:"At most 20, the newest first"`
}

// EventGap is one such time. What only Celery's events would have told of it is missing.
type EventGap struct {
	Since Time   `json:"since"`
	Until *Time  `json:"until" doc:"null while it goes on"`
	Cause string `json:"cause"`
}

// BrokerReport is an outage that an agent's heartbeats show.
type BrokerReport struct {
	AgentID      string  `json:"agent_id"`
	Agent        string  `json:"agent"`
	Engine       *string `json:"engine" doc:"null if the agent did not say"`
	Title        string  `json:"title"`
	Detail       string  `json:"detail"`
	FailingSince Time    `json:"failing_since"`
}

// Brokers is what is known of a project's brokers.
type Brokers struct {
	Items   []Broker       `json:"items"`
	Reports []BrokerReport `json:"reports" doc:"Of agents that are online"`
}
