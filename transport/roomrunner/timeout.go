package roomrunner

import (
	"sync"
	"time"
)

// pausableTimer is a run's timeout, which stands still while the run waits for approval.
type pausableTimer struct {
	mu     sync.Mutex
	timer  *time.Timer
	due    time.Time
	left   time.Duration // while it is paused
	paused bool
}

func startTimer(limit time.Duration, fire func()) *pausableTimer {
	return &pausableTimer{timer: time.AfterFunc(limit, fire), due: time.Now().Add(limit)}
}

// setPaused does nothing after the timer has fired or was stopped.
func (t *pausableTimer) setPaused(paused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case paused && t.timer.Stop():
		t.paused, t.left = true, time.Until(t.due)
	case !paused && t.paused:
		t.paused, t.due = false, time.Now().Add(t.left)
		t.timer.Reset(t.left)
	}
}

func (t *pausableTimer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paused = false
	t.timer.Stop()
}
