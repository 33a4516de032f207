// Package attention lists what needs a person, over all planes. It stores nothing: a concern is read from the state that causes
// it, and so ends with that state. No read grows with history, because an open console asks twice a second.
package attention

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/notify"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/store"
)

const (
	// maxConcerns is the length of the list.
	maxConcerns = 100
	// keptFailures is how many places in it outages cannot take from failure groups.
	keptFailures = 5
	// overFor is how long something is listed that has no end of its own, such as a failed job.
	overFor = 24 * time.Hour
	// patience is how long a peer that is connected may take before what waits for it is a concern.
	patience = 10 * time.Second
)

// Level is how grave a concern is, the gravest first.
type Level int

// The levels.
const (
	AtRisk    Level = iota // data may be lost
	Held                   // goes no further without a person
	Failing                // goes wrong
	Expiring               // waits, and is given up at some time
	Waiting                // waits without an end
	Recovered              // a failure group whose task succeeds again
)

func (l Level) String() string {
	return [...]string{"at_risk", "held", "failing", "expiring", "waiting", "recovered"}[l]
}

// The kinds of concern that no notification rule tells of. All others have the name of their rule's trigger.
const (
	CommandWaiting notify.Trigger = "command_waiting"
	RoomAgentDeaf  notify.Trigger = "room_agent_deaf"
	RoomAgentLoop  notify.Trigger = "room_agent_loop"
	KeyUnreviewed  notify.Trigger = "key_reads_private_rooms"
	ChannelFailing notify.Trigger = "channel_failing"
	DaemonPaused   notify.Trigger = "daemon_paused"
	SetupFault     notify.Trigger = "setup_fault"
	LimitUnset     notify.Trigger = "history_limit_unset"
	WorkHeld       notify.Trigger = "work_held"
)

// Concern is one cause that needs a person.
type Concern struct {
	Key     string // the same for as long as the cause lasts
	Kind    notify.Trigger
	Level   Level
	Project string    // slug; "" outside projects
	Of      string    // what ID names; "" is the appliance
	ID      uuid.UUID // of the thing that tells more
	RoomID  uuid.UUID // of a message
	Name    string
	Title   string
	Detail  string
	Next    string // the command that tells more; of trouble of the appliance, a sentence
	Count   int64  // failures, or things that wait
	Weight  int64  // of a failure group: its failures in the last 24 hours
	Since   time.Time
	LastAt  time.Time // the latest failure; may be zero
	Until   time.Time // when the first thing that waits is given up; may be zero
}

// Sources are what a Service looks at.
type Sources struct {
	Store         store.Lane
	Clock         clock.Clock
	Access        *access.Directory
	Directory     *agent.Directory
	Backlog       *task.Backlog
	OfflineGrace  time.Duration // as for notifications
	Notifications *notify.Service
	Probes        []notify.Probe
	Notices       func() []doctor.Notice
	LimitQuestion func() string // "" once a size limit of history is chosen
	Connections   *connection.Registry
	Held          *held.Service
	Archive       *Archive // nil: turned off
}

// Service finds concerns. Safe for concurrent use.
type Service struct {
	src   Sources
	start time.Time
}

// New makes a Service, at the start of the appliance.
func New(src Sources) *Service { return &Service{src: src, start: src.Clock.Now()} }

// Query says who asks, and for what.
type Query struct {
	Who     access.Principal
	InRooms *room.Actor // who that is in rooms; nil without a right to them
	Project string      // slug: only what concerns this project
}

func (q Query) reads(resource string, project *uuid.UUID) bool {
	return access.Authorize(q.Who, resource, false, access.Viewer, project) == nil
}

// List is what needs a person. Outages, which are all concerns but failure groups, come first: the gravest level first, and within
// a level what began last. Failure groups follow, the heaviest first.
type List struct {
	Concerns []Concern
	More     bool // outages than are listed
	Failures Failures
}

func (l *List) add(c Concern) {
	if c.Key == "" {
		c.Key = string(c.Kind) + "-" + c.ID.String()
	}
	l.Concerns = append(l.Concerns, c)
}

// cut orders a list of outages and keeps its first n.
func (l *List) cut(n int) {
	slices.SortFunc(l.Concerns, func(a, b Concern) int {
		return cmp.Or(cmp.Compare(a.Level, b.Level), b.Since.Compare(a.Since), cmp.Compare(a.Key, b.Key))
	})
	if len(l.Concerns) > n {
		l.Concerns, l.More = l.Concerns[:n], true
	}
}

// List returns the concerns that the caller may know of.
func (s *Service) List(ctx context.Context, q Query) (List, error) {
	var first, rest List
	if err := s.ofHeld(ctx, q, &first); err != nil {
		return List{}, err
	}
	if q.Project == "" {
		s.ofServer(q, &first)
		if err := s.ofArchive(ctx, q, &first); err != nil {
			return List{}, err
		}
		if err := s.ofKeys(ctx, q, &rest); err != nil {
			return List{}, err
		}
		if err := s.ofRooms(ctx, q, &rest); err != nil {
			return List{}, err
		}
	}
	if err := s.ofProjects(ctx, q, &rest); err != nil {
		return List{}, err
	}
	failures := slices.DeleteFunc(slices.Clone(rest.Concerns), func(c Concern) bool { return !c.isFailure() })
	rest.Concerns = slices.DeleteFunc(rest.Concerns, func(c Concern) bool { return c.isFailure() })
	// Projects with many outages must not crowd out the server and the archive, which scripts watch for in the status.
	places := maxConcerns - min(len(failures), keptFailures)
	rest.cut(max(0, places-len(first.Concerns)))
	all := List{Concerns: append(first.Concerns, rest.Concerns...), More: rest.More, Failures: rest.Failures}
	all.cut(places)
	all.Concerns = append(all.Concerns, heaviest(failures, maxConcerns-len(all.Concerns))...)
	all.Failures.JustRecovered = heaviest(all.Failures.JustRecovered, maxFailures)
	return all, nil
}

// Truncated reports whether outages or failing groups were left out.
func (l *List) Truncated() bool {
	unlisted := l.Failures.Failing
	for i := range l.Concerns {
		if l.Concerns[i].isFailure() {
			unlisted--
		}
	}
	return l.More || unlisted > 0
}

func (s *Service) ofServer(q Query, l *List) {
	if !q.reads("home", nil) {
		return
	}
	for _, p := range s.src.Probes {
		if text, since := s.src.Notifications.Look(p); text != "" {
			c := told(notify.TroubleConcern(p.Name, text), AtRisk, since, text)
			c.Key = "trouble-" + p.Name
			if p.Name == notify.TroubleTLS { // clients keep what they cannot send
				c.Level = Failing
			}
			l.add(c)
		}
	}
	if text := s.src.LimitQuestion(); text != "" {
		l.add(Concern{Key: "history-limit", Kind: LimitUnset, Level: Waiting, Title: "choose a size limit for history", Detail: text, Next: text, Count: 1})
	}
	for _, n := range s.src.Notices() {
		c := Concern{Key: "trouble-" + string(n.Check), Kind: SetupFault, Level: Failing, Title: n.Title(), Detail: n.String(), Next: n.String(),
			Count: 1, Since: n.Since, LastAt: n.LastAt}
		if n.EndangersData() {
			c.Level = AtRisk
		}
		l.add(c)
	}
}

// told is a concern in the words of its notification.
func told(c notify.Concern, level Level, since time.Time, detail string) Concern {
	return Concern{Kind: c.Trigger, Level: level, Of: c.Of, ID: c.ID, Name: c.Label, Title: c.Title, Detail: detail, Next: c.Next,
		Count: 1, Since: since}
}
