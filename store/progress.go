package store

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"signalbox/appliance/kit/clock"
)

const (
	progressEvery = 5 * time.Second
	// snapshotWeight is how many scripts a snapshot is worth. Both grow with the database: most of a script's time is the
	// check of all references before its COMMIT.
	snapshotWeight = 4
	stepSnapshot   = "snapshot"
)

// Progress says how far a migration is.
type Progress struct {
	From, To int    // versions of the schema
	Step     string // "snapshot", or the name of a script
	Percent  int
	Left     time.Duration // an estimate; 0 while there is none
	Over     bool          // the migration has ended, well or not
}

// String words it for people.
func (p Progress) String() string {
	left := "time left not known yet"
	if p.Left > 0 {
		left = "about " + p.Left.String() + " left"
	}
	return fmt.Sprintf("migrating the database from schema %d to %d: %d%%, %s", p.From, p.To, p.Percent, left)
}

// progress follows one migration. It reports from a goroutine of its own, because a single statement can take minutes.
type progress struct {
	clock clock.Clock
	log   zerolog.Logger
	tell  func(Progress)

	mu       sync.Mutex
	from, to int
	step     string
	began    time.Time     // of the snapshot, then of the first script
	copy     string        // the file that the snapshot is written to; "" when none is taken
	size     int64         // that it will have, roughly
	written  float64       // the part of it last seen there; the file is renamed at the end
	copied   time.Duration // what the snapshot took
	ran      int           // scripts that are done
}

// begin reports now and then every progressEvery, until end is called.
func (p *progress) begin(from, to int) (end func()) {
	p.from, p.to, p.step, p.began = from, to, stepSnapshot, p.clock.Now()
	timer := p.clock.NewTimer(progressEvery)
	p.report()
	stop := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		defer timer.Stop()
		for {
			select {
			case <-stop:
				return
			case <-timer.C():
				timer.Reset(progressEvery)
				p.report()
			}
		}
	})
	return func() {
		close(stop)
		reporter.Wait()
		if p.tell != nil {
			p.tell(Progress{From: from, To: to, Over: true})
		}
	}
}

func (p *progress) report() {
	now := p.estimate()
	p.log.Info().Str("step", now.Step).Int("percent", now.Percent).Dur("left_ms", now.Left).Msg(now.String())
	if p.tell != nil {
		p.tell(now)
	}
}

// copying notes that the snapshot is being written to a file.
func (p *progress) copying(file string, size int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.copy, p.size, p.began = file, size, p.clock.Now()
}

// running notes that a script begins.
func (p *progress) running(s script) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.step == stepSnapshot {
		p.copied = p.clock.Now().Sub(p.began)
		p.began = p.clock.Now()
	}
	p.step, p.ran = s.name, s.version-1-p.from
}

// estimate counts work in scripts, and takes their pace from those that are done, or else from the snapshot.
func (p *progress) estimate() Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	weight := 0.0
	if p.copy != "" {
		weight = snapshotWeight
	}
	done, spent := weight+float64(p.ran), p.clock.Now().Sub(p.began)
	measured := float64(p.ran) // the work that spent was spent on
	switch {
	case p.step == stepSnapshot:
		if info, err := os.Stat(p.copy); err == nil && p.size > 0 {
			p.written = min(float64(info.Size())/float64(p.size), 1)
		}
		done = weight * p.written
		measured = done
	case p.ran == 0:
		measured, spent = weight, spent+p.copied
	}
	total := weight + float64(p.to-p.from)
	out := Progress{From: p.from, To: p.to, Step: p.step, Percent: int(100 * done / total)}
	if measured > 0 {
		out.Left = max(time.Duration(float64(spent)*(total-done)/measured).Round(time.Second), time.Second)
	}
	return out
}
