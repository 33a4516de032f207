package archive

import "time"

// Liveness and delivery defaults (archive 2.5). A daemon uses the values it receives.
const (
	HeartbeatInterval    = 15 * time.Second
	StableReset          = 60 * time.Second
	ReconnectInitial     = 1 * time.Second
	ReconnectCap         = 60 * time.Second
	CommandRetry         = 15 * time.Second
	CommandAttempts      = 3
	RegistrationDeadline = 10 * time.Second
)

// InvitationLifetime is how long a link to join the server can be used.
const InvitationLifetime = 15 * time.Minute
