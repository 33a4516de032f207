package registry

import (
	"cmp"
	"crypto/sha256"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/refusal"
	"signalbox/store"
)

// Liveness are the settings that daemons are told at registration. Zero fields take the defaults of the protocol.
type Liveness struct {
	HeartbeatInterval    time.Duration // 15 s
	OfflineThreshold     time.Duration // 45 s
	StableReset          time.Duration // 60 s
	ReconnectInitial     time.Duration // 1 s
	ReconnectCap         time.Duration // 60 s
	CommandRetry         time.Duration // 15 s
	CommandAttempts      uint32        // 3
	RegistrationDeadline time.Duration // 10 s
}

func (l *Liveness) setDefaults() {
	l.HeartbeatInterval = cmp.Or(l.HeartbeatInterval, archive.HeartbeatInterval)
	l.OfflineThreshold = cmp.Or(l.OfflineThreshold, 45*time.Second)
	l.StableReset = cmp.Or(l.StableReset, archive.StableReset)
	l.ReconnectInitial = cmp.Or(l.ReconnectInitial, archive.ReconnectInitial)
	l.ReconnectCap = cmp.Or(l.ReconnectCap, archive.ReconnectCap)
	l.CommandRetry = cmp.Or(l.CommandRetry, archive.CommandRetry)
	l.CommandAttempts = cmp.Or(l.CommandAttempts, archive.CommandAttempts)
	l.RegistrationDeadline = cmp.Or(l.RegistrationDeadline, archive.RegistrationDeadline)
}

// Digest is the SHA-256 of a token: the only form in which tokens are kept.
type Digest [sha256.Size]byte

// DigestOf makes the digest of what counts of a token.
func DigestOf(token []byte) Digest { return sha256.Sum256([]byte(input.Token(string(token)))) }

// Options of a Registry.
type Options struct {
	// Tokens are the digests of the tokens that are accepted: the current one and, during a rotation, former ones.
	Tokens []Digest
	// ServerID names this run of control, ServerEpoch its database.
	ServerID, ServerEpoch uuid.UUID
	Liveness              Liveness
	Listener              LocalListener
	Refused               *refusal.Book // of the daemons; may be nil
	// Limits is what control offers; unset fields take the defaults of the protocol.
	Limits *pb.Limits
	// Capabilities are those that control is willing to use; nil: all it knows.
	Capabilities []string
	Clock        clock.Clock
	Hub          *wake.Hub  // woken with archive.DaemonKey after changes of a daemon, archive.DaemonsKey after those of any daemon or alert
	Observer     Observer   // may be nil
	Lazy         store.Lane // for signs of life; nil is the store itself
}

// Hooks are called by the registry in its own transactions. An error rolls the transaction back.
type Hooks struct {
	// OnRegister is told of every registration, in its transaction, with the cursors that the daemon listed. It returns
	// control's own, at most the negotiated max_active_cursors.
	OnRegister func(tx *store.Tx, link archive.Link, cursors []*pb.JobCursor, found Rollback) ([]*pb.JobCursor, error)
	// OnOffline is told, in order, in the transaction that marks a daemon offline.
	OnOffline []func(tx *store.Tx, daemonNo int64) error
	// OnDiskBack is told, in the transaction that stores it, that a daemon has all its disks again.
	OnDiskBack func(tx *store.Tx, d archive.DaemonRef) error
	// OnForget is told, in order, in the transaction that forgets a daemon.
	OnForget []func(tx *store.Tx, daemonNo int64) error
}

// Observer counts. Its methods must not block.
type Observer interface {
	Registered(takeover bool)
	Refused(code pb.ErrorCode)
	MarkedOffline()
	// Failed is a background write of the registry that did not succeed and will be tried again.
	Failed(what string, err error)
}

type nobody struct{}

func (nobody) Registered(bool)      {}
func (nobody) Refused(pb.ErrorCode) {}
func (nobody) MarkedOffline()       {}
func (nobody) Failed(string, error) {}

// Why is the reason for which the registry ends a socket.
type Why int

// The reasons.
const (
	// Replaced: a newer registration of the daemon was committed.
	Replaced Why = iota + 1
	// Lapsed: no heartbeat for the offline threshold, or the daemon was forgotten.
	Lapsed
)

// Sender is the registry's hold on a socket. Close must not block.
type Sender interface {
	Close(why Why)
}
