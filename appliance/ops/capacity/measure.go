package capacity

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	measureEvery = time.Minute
	sampleEvery  = time.Hour
	// keptSamples span a whole day, with its busy and its quiet hours.
	keptSamples  = 25
	minAutoLimit = 16 << 20
)

// sample is the measurement of one hour.
type sample struct {
	At          time.Time `json:"at"`
	Used        int64     `json:"used"`
	History     int64     `json:"history"`
	Evicted     int64     `json:"evicted"`
	Attachments int64     `json:"attachments"`
	Room        int64     `json:"room"` // the most of that hour: a backup under way takes some for a while
	Tasks       int64     `json:"tasks"`
	TaskBytes   float64   `json:"task_bytes"`
	KeptDays    float64   `json:"kept_days"`
}

// state is what survives a restart.
type state struct {
	FileID    string    `json:"file_id"`
	Auto      int64     `json:"auto_limit"`
	Announced announced `json:"announced"`
	Samples   []sample  `json:"samples"` // oldest first
}

func readState(path, fileID string) (st state) {
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &st) != nil || st.FileID != fileID {
		return state{FileID: fileID}
	}
	return st
}

func (s *Service) save() error {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	text, err := json.Marshal(s.state)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return fsync.Replace(s.o.StateFile, text)
}

// room is the space that the database and its copies have between them. Neither a backup nor an upgrade changes it.
func (d Disk) room() int64 { return min(d.Free+d.Database+d.Backups+d.Snapshots, d.Total) - d.Reserve }

// autoLimit shares the room between the database, the snapshots of the last upgrade and of the next, and, if they are on this
// disk, the last backup and the next.
func (d Disk) autoLimit(room int64) int64 {
	copies := int64(3)
	if d.HasBackups {
		copies = 5
	}
	return max(room/copies, minAutoLimit)
}

// Measure keeps the measurements up to date until ctx ends.
func (s *Service) Measure(ctx context.Context) error {
	loop.Every(ctx, s.o.Clock, measureEvery, measureEvery, func() { s.note(ctx, s.measure(ctx)) })
	return nil
}

func (s *Service) measure(ctx context.Context) error {
	s.readDisk()
	if err := s.readDatabase(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	n := len(s.state.Samples)
	due := n == 0 || s.o.Clock.Now().Sub(s.state.Samples[n-1].At).Abs() >= sampleEvery
	stale := s.contents.differs(s.used) || due && s.contents.used != s.used
	s.mu.Unlock()
	if stale {
		if err := s.readContents(ctx); err != nil {
			return err
		}
	}
	if !due {
		return nil
	}
	return s.takeSample(ctx)
}

func (s *Service) takeSample(ctx context.Context) error {
	next := sample{At: s.o.Clock.Now()}
	if err := s.o.DB.View(ctx, func(tx store.Reader) (err error) {
		next.Tasks, next.KeptDays, err = selectIntake(tx, s.o.RetentionDays, s.o.SuccessDays)
		return err
	}); err != nil {
		return err
	}
	s.mu.Lock()
	next.Used, next.History, next.Evicted = s.used, s.contents.bytes(partHistory, s.used), s.evicted.Bytes
	next.Attachments, next.Room, s.bestRoom = s.disk.Attachments, s.bestRoom, 0
	if s.contents.tasks > 0 {
		next.TaskBytes = float64(next.History) / s.contents.tasks
	}
	all := append(s.state.Samples, next)
	s.state.Samples = all[max(0, len(all)-keptSamples):]
	s.lowerAutoLimit()
	s.mu.Unlock()
	s.updateWarning()
	return s.save()
}

// lowerAutoLimit follows room that has been gone for a whole day of running, and takes a hundredth of the database an hour
// at most: what another program writes to the disk can be deleted again, and history cannot be brought back. It runs under s.mu.
func (s *Service) lowerAutoLimit() {
	if len(s.state.Samples) < keptSamples || s.disk.Total == 0 {
		return
	}
	var room int64
	for _, sample := range s.state.Samples {
		room = max(room, sample.Room)
	}
	s.state.Auto = max(s.disk.autoLimit(room), min(s.state.Auto-s.state.Auto/100, s.used+s.used/slack))
}

func (s *Service) readDisk() {
	d := s.o.Disk()
	s.mu.Lock()
	s.disk, s.bestRoom, s.state.Auto = d, max(s.bestRoom, d.room()), max(s.state.Auto, d.autoLimit(d.room()))
	s.mu.Unlock()
	s.updateWarning()
}

func (s *Service) readDatabase(ctx context.Context) error {
	size, unused, err := s.o.DB.Space(ctx)
	if err != nil {
		return err
	}
	evicted, err := s.o.History.Evicted(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used = size - unused; evicted.Events >= s.evicted.Events { // a slower reader must not set the counters back
		s.evicted = evicted
	}
	return nil
}

func (s *Service) readContents(ctx context.Context) error {
	c, err := estimateContents(ctx, s.o.DB, s.Latest().Used)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.contents = c
	return nil
}
