package backups

import (
	"context"
	"encoding/json"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/snapshot/migrate"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

type rootAt struct {
	daemonNo int64
	root     string
}

// migration is that of one root from the format of releases up to 0.5.0. It belongs to no caller, since it may take hours.
type migration struct {
	done    chan struct{}
	err     error     // once it is done
	retryAt time.Time // likewise
}

const (
	// migrationPause follows a failure that no retry is likely to end, since each attempt reads the whole copy.
	migrationPause = 6 * time.Hour
	// migrationPatience is how long a user's request waits for one.
	migrationPatience = 10 * time.Second
)

// storedAt lists the backups in a daemon's root, or with "" in all. It first has old versions there migrated. If that fails or takes
// long, it returns the other backups beside the error.
func (s *Service) storedAt(ctx context.Context, m *batch.Machine, root string, isPatient bool) ([]*pb.StoredBackup, error) {
	list := func() (*pb.BackupResponse, error) {
		return s.query(ctx, place{daemon: m, root: root}, &pb.BackupQuery{Topic: pb.BackupTopic_BACKUP_TOPIC_BACKUPS})
	}
	r, err := list()
	if err != nil || len(r.GetUnmigratedRootIds()) == 0 {
		return r.GetBackups(), err
	}
	patient := ctx
	if !isPatient {
		var cancel func()
		patient, cancel = context.WithTimeout(ctx, migrationPatience)
		defer cancel()
	}
	var failure error
	for _, id := range r.GetUnmigratedRootIds() {
		if err := s.awaitMigration(patient, m, id); err != nil {
			failure = err
		}
	}
	if r, err = list(); err != nil {
		return nil, err
	}
	return r.GetBackups(), failure
}

func (s *Service) awaitMigration(ctx context.Context, m *batch.Machine, root string) error {
	unfinished := fault.New(fault.Unavailable, "the old versions in %s:%s are being converted to snapshots", m.Name, root)
	x := s.migrationOf(m, root)
	if x == nil {
		return unfinished
	}
	select {
	case <-x.done:
		return x.err
	case <-ctx.Done():
		return unfinished
	}
}

// migrationOf starts one unless it runs, or has just failed. It is nil while the service does not run.
func (s *Service) migrationOf(m *batch.Machine, root string) *migration {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := rootAt{m.No, root}
	if x := s.migrations[at]; x != nil && (x.err == nil || x.retryAt.After(s.o.Clock.Now())) || s.ctx == nil {
		return x
	}
	x, ctx := &migration{done: make(chan struct{})}, s.ctx
	s.migrations[at] = x
	s.group.Go(func() {
		defer close(x.done)
		err := s.migrate(ctx, place{daemon: m, root: root})
		s.mu.Lock()
		defer s.mu.Unlock()
		if x.err, x.retryAt = err, s.o.Clock.Now().Add(migrationPause); err == nil || fault.Is(err, fault.Unavailable) {
			delete(s.migrations, at)
		}
	})
	return x
}

func (s *Service) migrate(ctx context.Context, at place) error {
	facts, err := store.Get(ctx, s.o.Store, func(tx store.Reader) (migrate.Facts, error) { return factsOf(tx, at) })
	if err != nil {
		return err
	}
	text, err := json.Marshal(facts)
	for offset := 0; offset < len(text) && err == nil; offset += archive.MaxFactsPart {
		end := min(offset+archive.MaxFactsPart, len(text))
		q := &pb.MigrateRoot{Facts: text[offset:end], Offset: uint64(offset), Last: end == len(text)}
		_, err = s.call(ctx, at, &pb.BackupRequest{Operation: &pb.BackupRequest_Migrate{Migrate: q}})
	}
	return err
}
