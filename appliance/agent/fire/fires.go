package fire

import (
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/ops/pruning"
	"signalbox/appliance/refusal"
	"signalbox/store"
)

// Observer counts what becomes of fires. It is called after the commit and must not block.
type Observer interface {
	FireBecame(s Status)
}

// Options are the settings of Fires.
type Options struct {
	// Retention is how long a fire waits in the buffer (agents K, pending fires retention).
	Retention time.Duration
	// Pruning, while it is paused, keeps Retention from shortening the wait of fires that are buffered already.
	Pruning *pruning.Gate
	// Stopped says why the server runs no schedules at all, and returns "" if it does. It may be nil.
	Stopped func() string
	// Doubled returns the schedules of a project that several schedulers send. It may be nil.
	Doubled func(tx store.Reader, projectNo int64) ([]schedule.Doubled, error)
	// ReplayInterval is how often buffered fires are looked at besides the events that make replay possible.
	ReplayInterval time.Duration
	// Comeback is how long agents have to reconnect after a start before their fires count as missed; 0: no time at all.
	Comeback time.Duration
	// BreakerThreshold is how many failures in a row disable a schedule; 0: none ever does.
	BreakerThreshold int
	Clock            clock.Clock
	Observer         Observer      // nil counts nothing
	Refused          *refusal.Book // for explanations; may be nil
	// OnExpired runs in the transaction that ends a fire which has waited too long. It may be nil.
	OnExpired func(tx *store.Tx, f Fire) error
	// Trouble is told of failures of the replay worker, which tries again. nil tells nobody.
	Trouble func(op string, err error)
}

// Fires starts, buffers, replays and ends fires, and keeps their history. Safe for concurrent use. Methods that write
// return after COMMIT, but for StartFire and the hooks, which are part of their caller's transaction.
type Fires struct {
	st       store.Lane
	cmds     *command.Commands
	presence command.Presence
	log      *audit.Log
	hub      *wake.Hub
	opts     Options
	buffer   buffer
	started  time.Time // to the microsecond, as stored times are
}

var (
	_ schedule.Starter = (*Fires)(nil)
	_ command.Hook     = (*Fires)(nil)
)

// New returns the service. It starts nothing: see Run. The caller registers it as a hook of the commands.
func New(st store.Lane, cmds *command.Commands, presence command.Presence, log *audit.Log, hub *wake.Hub, opts Options) *Fires {
	if opts.Clock == nil {
		opts.Clock = clock.System()
	}
	if opts.Observer == nil {
		opts.Observer = countNothing{}
	}
	if opts.OnExpired == nil {
		opts.OnExpired = func(*store.Tx, Fire) error { return nil }
	}
	if opts.Trouble == nil {
		opts.Trouble = func(string, error) {}
	}
	return &Fires{st: st, cmds: cmds, presence: presence, log: log, hub: hub, opts: opts, started: opts.Clock.Now().Truncate(time.Microsecond),
		buffer: buffer{kick: make(chan struct{}, 1)}}
}

type countNothing struct{}

func (countNothing) FireBecame(Status) {}
