package sample

import (
	"strings"
	"time"

	"signalbox/transport/sim/shop"
)

// defaultTask is a task of the default queue that the first so many workers run.
func defaultTask(name string, workers int, typical time.Duration) shop.Task {
	return shop.Task{Name: name, Queue: "default", Workers: shop.Workers[:workers], Typical: typical}
}

func (s *Shop) run(t shop.Task, at time.Time) shop.Run {
	r := t.Run(s.random, at)
	r.Name, r.Queue, r.Worker = s.text(r.Name), s.text(r.Queue), s.text(r.Worker)
	r.Kwargs["locale"] = s.text("en_GB")
	return r
}

func (s *Shop) failing(t shop.Task, e shop.Exception, at time.Time) shop.Run {
	r := s.run(t, at)
	r.Raised = &shop.Exception{Class: s.name(e.Class), Message: s.text(e.Message),
		Frames: strings.ReplaceAll(e.Frames, "tasks.py", s.name("tasks")+".py")}
	return r
}
