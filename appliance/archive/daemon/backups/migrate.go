package backups

import (
	"encoding/json"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/snapshot/migrate"
)

// migrate collects the parts of the facts, and with the last one turns the root's old versions into snapshots.
func (c *call) migrate(q *pb.MigrateRoot) (*pb.BackupResponse, error) {
	unlock, err := c.writers.Lock(c.ctx, "root "+c.q.GetRootId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	earlier, _ := c.facts.LoadAndDelete(c.q.GetRootId())
	text, _ := earlier.([]byte)
	if uint64(len(text)) < q.GetOffset() {
		return nil, backend.Fail("BUSY", "the first facts for the migration are missing")
	}
	if text = append(text[:q.GetOffset()], q.GetFacts()...); !q.GetLast() {
		c.facts.Store(c.q.GetRootId(), text)
		return &pb.BackupResponse{}, nil
	}
	var facts migrate.Facts
	if err := json.Unmarshal(text, &facts); err != nil {
		return nil, err
	}
	torrents, err := c.torrents()
	if err != nil {
		return nil, err
	}
	for path := range torrents {
		facts.Foreign = append(facts.Foreign, path)
	}
	facts.Name = func(s migrate.Source) string {
		if c.o.IsOwnRoot(c.q.GetRootId()) {
			return ""
		}
		return archive.BackupName(sourceOf(s))
	}
	facts.Made = func(b migrate.Backup) error {
		if readSource(c.root, b.Name).GetDaemon() != "" { // a run has written it before a rollback, and knew better
			return nil
		}
		return writeSource(c.root, b.Name, sourceOf(b.Source))
	}
	facts.Now = c.o.Clock.Now()
	_, err = migrate.Run(c.ctx, c.root, facts)
	return &pb.BackupResponse{}, err
}

func sourceOf(s migrate.Source) *pb.BackupSource {
	return &pb.BackupSource{Daemon: s.Daemon, RootId: s.Root, Directory: s.Path}
}
