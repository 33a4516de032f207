package notify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// The names of troubles of the appliance, which patterns of rules about system_trouble are held against.
const (
	TroubleDisk     = "disk"     // space runs out
	TroubleDatabase = "database" // writes fail
	TroubleIngest   = "ingest"   // task events are held back
	TroublePruning  = "pruning"  // nothing is pruned until an admin resumes it
	TroubleDamage   = "damage"   // the database is damaged or its disk fails
	TroubleArchive  = "archive"  // a purge waits, or the copy that it rests on is lost
	TroubleTLS      = "tls"      // a certificate is missing, or its renewal is overdue
	TroubleBackup   = "backup"   // a scheduled backup failed, or the last good one is too old
	TroubleDrill    = "drill"    // the last backup was not shown to restore and start
	TroubleOffsite  = "offsite"  // backups do not reach the bucket, or do not come back from it
	TroubleReplica  = "replica"  // the Litestream replica fails, or nothing reports on it
	TroubleReplaced = "replaced" // another server has taken over

	TroubleHistoryLimit  = "history_limit"  // history will soon be deleted by size
	TroubleHistoryPruned = "history_pruned" // that has begun
)

// Probe reports whether the appliance is in one kind of trouble.
type Probe struct {
	Name  string
	Check func() (trouble string) // a sentence; "" when all is well. It must not block for long
	// Urgent reports whether a trouble that was only foreseen has come, which is told once more. It may be nil.
	Urgent func() bool
	// Since is when a trouble that outlasts restarts was found. It may be nil.
	Since func() time.Time
}

const (
	probeEvery = 5 * time.Second
	// probeTwice is how many looks in a row must find the trouble: one failed write that the next one makes good is none.
	probeTwice = 2
	// troubleWrite is how long collecting a trouble waits for the database before it is told directly.
	troubleWrite = 3 * time.Second
	// directTries and directPause are the persistence of messages that the outbox cannot hold.
	directTries = 3
	directPause = 5 * time.Second
)

// WatchTrouble looks at the probes until ctx ends and collects each trouble once while it lasts, for every project that
// has a rule about it. When the database takes no write, the message is sent directly: there is no outbox then.
func (s *Service) WatchTrouble(ctx context.Context, probes []Probe) error {
	seen, toldUrgent := make([]int, len(probes)), make([]bool, len(probes))
	loop.Every(ctx, s.opts.Clock, probeEvery, probeEvery, func() {
		for i, p := range probes {
			text, _ := s.Look(p)
			if text == "" {
				seen[i], toldUrgent[i] = 0, false
				continue
			}
			urgent := p.Urgent != nil && p.Urgent()
			if seen[i]++; seen[i] == probeTwice || seen[i] > probeTwice && urgent && !toldUrgent[i] {
				toldUrgent[i] = urgent
				s.Trouble(ctx, p.Name, text)
			}
		}
	})
	return nil
}

// Look runs a probe, and also returns when the trouble that it finds was first seen.
func (s *Service) Look(p Probe) (trouble string, since time.Time) {
	if trouble = p.Check(); trouble == "" {
		s.began.Delete(p.Name)
		return "", since
	}
	if p.Since != nil {
		return trouble, p.Since()
	}
	first, _ := s.began.LoadOrStore(p.Name, s.opts.Clock.Now())
	return trouble, first.(time.Time)
}

// Trouble tells of a trouble of the appliance: through the outbox, or directly when the database takes no write.
func (s *Service) Trouble(ctx context.Context, name, text string) {
	write, cancel := context.WithTimeout(ctx, troubleWrite)
	defer cancel()
	if err := s.follow(write); err != nil { // what is in memory is better than nothing
		s.opts.Observer.NotifyTrouble("read the rules again", err)
	}
	at := s.opts.Clock.Now()
	err := s.st.Update(write, "system trouble", func(tx *store.Tx) error { return s.Collect(tx, troubleOf(0, name, text, at)) })
	if err != nil && ctx.Err() == nil {
		s.opts.Observer.NotifyTrouble("collect a trouble", err)
		s.Direct(name, text)
	}
}

var troubleTitles = map[string]string{TroubleDisk: "disk space is low", TroubleDatabase: "database writes are failing",
	TroubleIngest: "task events are held back for lack of disk space",
	TroubleBackup: "backups are not being made", TroubleDrill: "the last backup may not restore",
	TroubleReplica: "the Litestream replica may be out of date",
	TroubleOffsite: "off-site backups are failing", TroubleReplaced: "another server has taken over",
	TroubleHistoryLimit: "history is near its size limit", TroubleHistoryPruned: "old history was deleted to save space",
	TroublePruning: "pruning is paused",
	TroubleDamage:  "the database is damaged", TroubleTLS: "a TLS certificate is missing or about to expire"}

func troubleOf(projectNo int64, name, text string, at time.Time) Occurrence {
	return Occurrence{ProjectNo: projectNo, Trigger: SystemTrouble, Name: name, GroupKey: name, Title: "Signalbox: " + troubleTitles[name],
		Detail: text, At: at, Links: map[string]string{"trouble": name}}
}

// directSends are the messages that are sent without the outbox.
type directSends struct {
	wg sync.WaitGroup
}

// Direct sends a trouble from memory to the channels of every rule that it fits, in the background, a few times at most:
// nothing of it is stored. It does not block. WaitDirect waits for it.
func (s *Service) Direct(name, text string) {
	at := s.opts.Clock.Now()
	o := troubleOf(0, name, text, at)
	for _, r := range s.directRules(&o) {
		for _, c := range r.Channels {
			s.direct.wg.Go(func() { s.sendDirect(&r, &c, &o) })
		}
	}
}

func (s *Service) sendDirect(r *IndexRow, c *Channel, o *Occurrence) {
	id, err := newID()
	if err != nil {
		return
	}
	text, err := o.sample()
	if err != nil {
		return
	}
	g := Group{RuleName: r.RuleName, RuleID: r.RuleID, ProjectID: r.ProjectID, ProjectSlug: r.ProjectSlug, Trigger: o.Trigger,
		Key: o.key(), Collected: 1, FirstAt: o.At, LastAt: o.At, Sample: text}
	subject, content, err := s.compose(&g, id, o.At)
	if err != nil {
		return
	}
	m := message(id, o.At, subject, content)
	for try := 1; ; try++ {
		err := s.send(context.Background(), c, m)
		if err == nil {
			s.opts.Observer.NotificationTried(c.Kind, OutcomeSent)
			return
		}
		s.opts.Observer.NotifyTrouble("send a trouble directly", fmt.Errorf("channel %s: %s", c.Name, describe(err)))
		pause, last := directPause, try == directTries
		if e := (*SendError)(nil); errors.As(err, &e) {
			pause, last = max(pause, min(e.RetryAfter, maxBackoff)), last || e.Permanent
		}
		if last {
			s.opts.Observer.NotificationTried(c.Kind, OutcomeDead)
			return
		}
		s.opts.Observer.NotificationTried(c.Kind, OutcomeFailed)
		m.Reached = reached(m.Reached, err)
		loop.Sleep(context.Background(), s.opts.Clock, pause)
	}
}

// WaitDirect waits until what Direct has begun is done, or ctx ends. Nothing may call Direct meanwhile.
func (s *Service) WaitDirect(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		s.direct.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
