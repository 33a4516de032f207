// Package capacity keeps the history of tasks within a size limit, and forecasts when the disk will be full.
//
// The choice of a limit is in the database, and so follows it through a restore. The measurements describe one machine and are
// in a file of their own; losing that costs a few hours of forecast.
package capacity

import (
	"cmp"
	"context"
	"sync"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/audit"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/ops/pruning"
	"signalbox/store"
)

// Database is what a Service measures; *store.DB is one.
type Database interface {
	store.Lane
	Space(ctx context.Context) (size, free int64, err error)
}

// History is what a Service deletes from; *records.Service is one.
type History interface {
	Evict(ctx context.Context, bytes int64) (freed int64, err error)
	Evicted(ctx context.Context) (records.Evicted, error)
}

// Disk is the data directory's file system, in bytes.
type Disk struct {
	Total, Free int64 // Total is 0 when the file system does not report it
	Reserve     int64 // that backups leave free
	Database    int64 // with its log
	Backups     int64 // scheduled ones on this disk, which make way by themselves
	Snapshots   int64 // of upgrades
	Attachments int64
	HasBackups  bool // scheduled backups go to this disk
}

// Options are what a Service is made of.
type Options struct {
	DB      Database
	History History
	Audit   *audit.Log
	Clock   clock.Clock
	Disk    func() Disk
	Pruning *pruning.Gate

	Limit         config.SizeLimit // of the configuration, which wins over the stored choice
	RetentionDays int
	SuccessDays   int // 0: as RetentionDays

	StateFile string
	FileID    string // changes when the database is restored or moved

	// Announce sends a notification.
	Announce func(ctx context.Context, event *condition.Condition, text string)
	// Failed takes the errors of background work, which is tried again.
	Failed func(error)
}

// Service measures and enforces. Safe for concurrent use.
type Service struct {
	o         Options
	changed   chan struct{} // the limit has
	enforcing chan struct{} // full during EnforceNow

	choosing sync.Mutex // orders stored choices with those in memory
	saving   sync.Mutex

	mu          sync.Mutex
	limit       config.SizeLimit
	state       state
	disk        Disk
	bestRoom    int64 // since the last sample
	used        int64
	contents    contents
	evicted     records.Evicted
	stuck       stuck
	interrupt   context.CancelFunc // ends the deletion under way
	warning     string
	hasForecast bool
}

// New must be called before the first project is created: only a database that was never used gets the automatic limit unasked.
func New(ctx context.Context, o Options) (*Service, error) {
	s := &Service{o: o, changed: make(chan struct{}, 1), enforcing: make(chan struct{}, 1), state: readState(o.StateFile, o.FileID), interrupt: func() {}}
	var isNew bool
	err := o.DB.View(ctx, func(tx store.Reader) (err error) { s.limit, isNew, err = selectLimit(tx); return err })
	if err == nil && isNew && s.limit == config.LimitUnset {
		s.limit = config.LimitAuto
		err = o.DB.Update(ctx, "set history limit", func(tx *store.Tx) error { return putLimit(tx, s.limit) })
	}
	if err != nil {
		return nil, err
	}
	if err := s.readDatabase(ctx); err != nil {
		return nil, err
	}
	if s.limit = cmp.Or(o.Limit, s.limit); s.limit == config.LimitAuto && s.state.Auto == 0 {
		s.state.Auto = s.used + s.used/slack // a restore onto a smaller or crowded disk must not begin by deleting
	}
	s.readDisk()
	return s, nil
}

// Choice is a limit, and what it means for the database as it is.
type Choice struct {
	limit  config.SizeLimit
	Bytes  int64 // 0: none
	Excess int64 // what it would delete at once, at most
}

// Consider reads a limit and changes nothing. Conflict when the configuration has one.
func (s *Service) Consider(ctx context.Context, text string) (c Choice, err error) {
	if c.limit, err = config.ParseSizeLimit(text); err != nil {
		return c, fault.Field("limit", "%v", err)
	}
	if s.o.Limit != config.LimitUnset {
		return c, fault.New(fault.Conflict, "the limit is set by agent.history_size_limit: change or remove that setting, and restart")
	}
	if err := s.readDatabase(ctx); err != nil {
		return c, err
	}
	r := s.Latest()
	if c.Bytes = c.limit.Bytes(); c.limit == config.LimitAuto {
		c.Bytes = r.AutoBytes
	}
	c.Excess = excess(r.Used, c.Bytes)
	return c, nil
}

// SetLimit stores a choice, which applies at once.
func (s *Service) SetLimit(ctx context.Context, who access.Principal, c Choice) error {
	limit := c.limit
	s.choosing.Lock()
	defer s.choosing.Unlock()
	if err := s.o.DB.Update(context.WithoutCancel(ctx), "set history limit", func(tx *store.Tx) error {
		if err := putLimit(tx, limit); err != nil {
			return err
		}
		return access.Record(tx, s.o.Audit, who, "history.limit_set", 0, "database", "signalbox", map[string]any{"limit": string(limit)})
	}); err != nil {
		return err
	}
	s.mu.Lock()
	s.limit, s.stuck = limit, stuck{}
	s.interrupt()
	s.mu.Unlock()
	s.updateWarning()
	wake.Hint(s.changed)
	return nil
}

// Latest is the report of the last measurements. It reads nothing.
func (s *Service) Latest() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report()
}

// smallDatabase is the size up to which Report estimates the contents itself.
const smallDatabase = 256 << 20

// Report is Latest with the present sizes of the database and of what else is on the disk.
func (s *Service) Report(ctx context.Context) (Report, error) {
	if err := s.readDatabase(ctx); err != nil {
		return Report{}, err
	}
	if r := s.Latest(); r.Used <= smallDatabase && r.contents.differs(r.Used) {
		s.note(ctx, s.readContents(ctx))
	}
	r := s.Latest()
	r.Disk = s.o.Disk()
	return r, nil
}

// report runs under s.mu.
func (s *Service) report() Report {
	r := Report{Disk: s.disk, Used: s.used, Limit: s.limit, LimitBytes: s.limit.Bytes(), Configured: s.o.Limit != config.LimitUnset,
		Evicted: s.evicted, stuck: s.stuck.used > 0, contents: s.contents}
	if s.disk.Total > 0 {
		r.AutoBytes = s.state.Auto
	}
	if s.limit == config.LimitAuto {
		r.LimitBytes = r.AutoBytes
	}
	r.Forecast = forecast(r, s.state.Samples)
	return r
}

func (s *Service) note(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.o.Failed(err)
	}
}

const day = 24 * time.Hour
