package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
)

const (
	// DrillEvery is how often the last backup is restored and started, beginning with the first one.
	DrillEvery = 30 * 24 * time.Hour
	// catchUp is how long a server that was off may take for its overdue backup before anybody is told.
	catchUp = time.Hour
)

// ScheduleOptions are what a Schedule is made of. All but Tried, PruningPaused and Log are required.
type ScheduleOptions struct {
	Directory Directory
	Every     time.Duration
	Keep      Keep
	Epoch     string // of the database
	StateFile string // beside the database: it must be there when the backups' disk is not
	// Drill restores and starts the backup at path, working in d.
	Drill func(ctx context.Context, d Directory, path string) (Drilled, error)
	// Tried is called after each attempt at a backup, when its drill is over too.
	Tried func()
	// PruningPaused keeps every backup while it reports true.
	PruningPaused func() bool
	Clock         clock.Clock
	Log           zerolog.Logger
}

// Drilled is what a drill found in a backup. An error beside it says that there was no drill.
type Drilled struct {
	File
	Problem            string // why the backup is no good; "" when it is
	SchemaVersion      int
	Agents             int
	RoomAgents, Rooms  int64
	AuditRows          int64
	Attachments        int // that are there and whole
	MissingAttachments int
	// LiveDamage names an attachment that is damaged on the server and intact in the backup, with its repair. The backup is still good.
	LiveDamage string
}

// Schedule makes backups, thins them out and drills them. Safe for concurrent use.
type Schedule struct {
	o    ScheduleOptions
	mark Mark

	saving sync.Mutex // orders the writes of the state, which those who only look must not wait for
	saved  state

	isAbsent   atomic.Bool   // see Absent
	hasLooked  atomic.Bool   // see HasLooked
	isRetrying atomic.Bool   // see AwaitsDisk
	hint       chan struct{} // brings the next turn forward

	mu    sync.Mutex
	state state
	late  time.Time // since when this process has seen the last backup too old
}

// NewSchedule takes up where the last run left off. It writes nothing.
func NewSchedule(o ScheduleOptions) *Schedule {
	o.Directory.Clock = o.Clock
	s := &Schedule{o: o, saved: readState(o.StateFile), hint: make(chan struct{}, 1)}
	if s.state = s.saved; s.state.Dir != o.Directory.Path() {
		now := o.Clock.Now()
		s.state = state{Dir: o.Directory.Path(), Since: now, Backup: job{Wait: now.Add(min(settle, o.Every))}}
	}
	if j, first := &s.state.Backup, s.state.Since.Add(o.Every); j.At.IsZero() && first.Before(j.Wait) {
		j.Wait = first // backup.every was lowered before the first try
	}
	s.state.Owner, s.state.Home = takeOwner(s.saved, filepath.Dir(o.StateFile), s.state.Dir)
	if s.saved.Owner != "" && s.saved.Owner != s.state.Owner {
		o.Log.Warn().Str("dir", s.state.Dir).
			Msg("the data directory was moved or copied: the backups that it made before are no longer pruned")
	}
	s.mark, s.o.Directory.Owner = Mark{Epoch: o.Epoch, Owner: s.state.Owner}, s.state.Owner
	return s
}

// Owner is the name in this server's marks.
func (s *Schedule) Owner() string { return s.mark.Owner }

// Run does what is due until ctx ends. It looks at the clock every minute: a timer would not notice that it was set, or that
// the machine slept.
func (s *Schedule) Run(ctx context.Context) error {
	for pause := time.Duration(0); ; pause = min(max(s.o.Every/4, time.Second), time.Minute) {
		timer := s.o.Clock.NewTimer(pause)
		loop.Wait(ctx, s.o.Clock, timer.C(), s.hint, nil)
		timer.Stop()
		if ctx.Err() != nil {
			return nil
		}
		s.turn(ctx)
	}
}

// Retry has a backup that has failed tried again at once, since the obstacle seems to be gone.
func (s *Schedule) Retry() {
	if s.look().Backup.Error == "" {
		return
	}
	s.update(func(st *state) { st.Backup.Wait = s.o.Clock.Now() })
	wake.Hint(s.hint)
}

func (s *Schedule) turn(ctx context.Context) {
	hasDisk := s.checkPresence().Disk == ""
	var onTime bool
	st := s.update(func(st *state) { onTime = st.followClock(s.o.Clock.Now()) })
	if !onTime {
		return
	}
	if st.AwaitsDisk && hasDisk || !s.o.Clock.Now().Before(st.Backup.due(s.o.Every)) {
		s.isRetrying.Store(st.AwaitsDisk)
		s.attempt(ctx, "scheduled backup", func(st *state) *job { return &st.Backup }, s.o.Every, s.backUp)
		s.isRetrying.Store(false)
		st = s.look()
		if s.o.Tried != nil {
			defer s.o.Tried()
		}
	}
	if ctx.Err() == nil && st.drillIsDue(s.o.Clock.Now()) && exists(st.Path) {
		s.attempt(ctx, "restore test of the last backup", func(st *state) *job { return &st.Drill }, DrillEvery, s.drill)
	}
}

// attempt runs a job once and keeps its state.
func (s *Schedule) attempt(ctx context.Context, what string, of func(*state) *job, every time.Duration, run func(context.Context) error) {
	began, stopwatch := s.o.Clock.Now(), time.Now()
	before := s.update(func(st *state) { of(st).begin(began, every) })
	err := run(ctx)
	if err != nil && ctx.Err() != nil {
		return
	}
	after := s.update(func(st *state) { of(st).end(began, s.o.Clock.Now(), time.Since(stopwatch), every, err) })
	if err != nil && (of(&before).Error == "" || !fault.Is(err, fault.Conflict)) { // a full disk is logged once
		s.o.Log.Error().Err(err).Time("next_try", of(&after).Wait).Msg(what + " failed")
	}
}

func (s *Schedule) backUp(ctx context.Context) error {
	d, stopwatch := s.o.Directory, time.Now()
	err := s.checkDisk()
	s.update(func(st *state) { st.AwaitsDisk = err != nil })
	if err != nil {
		return err
	}
	d.doubt = s.look().Drill.Error != ""
	spare, err := s.spare(ctx)
	if err != nil {
		return err
	}
	made, err := d.add(ctx, s.o.Clock.Now(), s.mark, spare)
	if err != nil {
		return err
	}
	took, mounted := time.Since(stopwatch), isMounted(d.Path())
	s.update(func(st *state) {
		st.Path, st.Size, st.Seconds, st.Mounted = made.Path, made.Size, took.Seconds(), mounted
	})
	removed, err := s.thin(ctx, made)
	if err != nil {
		s.o.Log.Warn().Err(err).Msg("old backups were not removed")
	}
	s.o.Log.Info().Str("file", made.Path).Int64("size_bytes", made.Size).Dur("took_ms", took).Int("removed", removed).
		Msg("scheduled backup made and checked")
	return nil
}

// spare is what a backup must leave free so that, with all older ones gone, a further copy of the database would fit. The
// next backup, a drill, a restore and the snapshot of an upgrade each need that room, and nobody asked for this backup.
func (s *Schedule) spare(ctx context.Context) (int64, error) {
	d := s.o.Directory
	spare, _, err := d.DB.Space(ctx)
	if err != nil {
		return 0, err
	}
	if err := d.make(); err != nil {
		return 0, err
	}
	files, err := d.List()
	for _, f := range thinnable(files, s.mark) {
		if spare > 0 {
			spare -= weighed(ctx, f).Size
		}
	}
	return max(spare, 0), err
}

func (s *Schedule) thin(ctx context.Context, made File) (removed int, err error) {
	if s.o.PruningPaused != nil && s.o.PruningPaused() {
		return 0, nil
	}
	d := s.o.Directory
	files, err1 := d.List()
	free, err2 := d.free()
	if err := errors.Join(err1, err2); err != nil {
		return 0, err
	}
	// While new backups do not restore, any older one may be the last that does. Only the one that is known to be bad may go.
	bad := s.look().Unrestorable
	var others []File
	for _, f := range thinnable(files, s.mark) {
		if f.Path != made.Path && (bad == "" || f.Path == bad) {
			others = append(others, weighed(ctx, f))
		}
	}
	drop, early := s.o.Keep.Thin(weighed(ctx, made), others, free-d.reserve())
	if early > 0 {
		s.o.Log.Warn().Int("backups", early).Int64("free_bytes", free).
			Msg("the oldest backups are removed early for lack of space: free space, or set backup.dir to a larger disk")
	}
	for _, f := range drop {
		if e := Remove(f); e != nil {
			err = errors.Join(err, e)
		} else {
			removed++
		}
	}
	return removed, errors.Join(err, d.removeRemains(s.mark))
}

func (s *Schedule) drill(ctx context.Context) error {
	found, err := s.o.Drill(ctx, s.o.Directory, s.look().Path)
	if err == nil {
		s.update(func(st *state) { st.noteTested(found) })
		err = found.err()
	}
	if err == nil {
		s.o.Log.Info().Str("file", found.Path).Msg("restore test passed: the last backup restores and starts")
	}
	return err
}

// Failure says why the test has failed; "" if it has passed.
func (d Drilled) Failure() string { return cmp.Or(d.Problem, d.LiveDamage) }

func (d Drilled) err() error {
	if d.Failure() == "" {
		return nil
	}
	return fault.New(fault.Unavailable, "%s: %s", d.Path, d.Failure())
}

// NoteDrill takes a drill that a person asked for. It counts as the schedule's if it was of the last backup or a newer one.
func (s *Schedule) NoteDrill(found Drilled) {
	now := s.o.Clock.Now()
	s.update(func(st *state) {
		newer := found.At.After(st.Backup.Done) && !found.At.After(now.Add(ahead)) && (!found.Scheduled() || s.mark.owns(found.Mark))
		if found.Path == st.Path || newer && strings.HasPrefix(found.Path, st.Dir+"/") {
			st.noteTested(found)
			st.Drill.end(now, now, 0, DrillEvery, found.err())
		}
	})
}

func (s *Schedule) look() state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// update changes the state, saves it if it differs from the file, and returns it. A full disk does not stop the schedule:
// the backups may go to another.
func (s *Schedule) update(change func(*state)) state {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	change(&s.state)
	st := s.state
	s.mu.Unlock()
	if st != s.saved {
		s.saved = st
		if err := fsync.ReplaceJSON(s.o.StateFile, st); err != nil {
			s.o.Log.Warn().Err(err).Msg("the state of the backup schedule was not saved")
		}
	}
	return st
}

// Status is how the schedule stands. Times are zero for what has not happened.
type Status struct {
	Every       time.Duration
	Last, Next  time.Time
	LastDrill   time.Time // that passed
	LastSize    int64
	LastSeconds float64
}

// Status does not touch the disk. A nil Schedule, which is one that is turned off, has the zero Status.
func (s *Schedule) Status() Status {
	if s == nil {
		return Status{}
	}
	st := s.look()
	return Status{Every: s.o.Every, Last: st.Backup.Done, Next: st.Backup.due(s.o.Every), LastDrill: st.Drill.Done, LastSize: st.Size,
		LastSeconds: st.Seconds}
}

// Proven is a time since which a backup has been made and a drill has passed. It is zero while the drill fails or the last
// backup is missing, and for a nil Schedule.
func (s *Schedule) Proven() time.Time {
	if s == nil || s.DrillTrouble() != "" {
		return time.Time{}
	}
	st := s.look()
	if _, err := os.Stat(st.Path); err != nil {
		return time.Time{}
	}
	return clock.Earlier(st.Backup.Done, st.Drill.Done)
}

// Trouble says what is wrong with the backups, "" when nothing is. It does not touch the disk.
func (s *Schedule) Trouble() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, j := s.o.Clock.Now(), s.state.Backup
	if now.Sub(cmp.Or(j.Done, s.state.Since)) <= 2*s.o.Every {
		s.late = time.Time{}
	} else if s.late.IsZero() {
		s.late = now
	}
	last := "There is no good scheduled backup yet."
	if !j.Done.IsZero() {
		last = "The last good scheduled backup is from " + j.Done.Format("2006-01-02 15:04 UTC") + "."
	}
	switch {
	case j.Error != "":
		return fmt.Sprintf("%s The last attempt failed with: %s. Free space or set backup.dir if the disk is the cause; it is tried again.",
			last, j.Error)
	case s.late.IsZero():
		return ""
	case j.Tries > 1:
		return "The server keeps stopping before its backup is done. " + last
	case now.Sub(s.late) >= min(catchUp, s.o.Every):
		return "Backups take too long for backup.every. " + last
	}
	return ""
}

// DrillTrouble says what is wrong with the drill, "" when nothing is. It does not touch the disk.
func (s *Schedule) DrillTrouble() string {
	switch j := s.look().Drill; {
	case j.Error != "":
		return "The restore test of the last backup failed: " + j.Error + ". The next scheduled backup is tested too. " +
			"To test a new one now, run `signalbox backups create` and then `signalbox backups verify`."
	case j.Tries > 3:
		return "The server keeps stopping before the restore test of its last backup is done. Run `signalbox backups verify` to try again."
	}
	return ""
}
