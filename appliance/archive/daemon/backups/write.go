package backups

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/migrate"
	"signalbox/appliance/archive/wire/valid"
)

// write has the call's backup changed, while nothing else writes a backup in that root.
func (c *call) write(change func(*snapshot.Backup) (*pb.BackupReport, error)) (*pb.BackupResponse, error) {
	unlock, err := c.writers.Lock(c.ctx, "root "+c.q.GetRootId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	if pending, err := migrate.Pending(c.root); err != nil {
		return nil, err
	} else if pending {
		return nil, backend.Fail("BUSY", "the old versions in %s are not migrated yet", c.root.Dir())
	}
	b := &snapshot.Backup{Root: c.root, Name: c.q.GetName(), Now: func() time.Time { return c.o.Clock.Now().Local() }}
	if b.Name != "" {
		torrents, err := c.torrents()
		if err != nil {
			return nil, err
		}
		b.Occupied = func(path string) bool { return torrents[path] }
	}
	report, err := change(b)
	if err != nil {
		return nil, err
	}
	names, err := snapshot.NewReader(c.root, b.Name).Names()
	digest := func(names []string) string { return snapshot.Hash(sha256.Sum256(fmt.Append(nil, names))).String() }
	return &pb.BackupResponse{Report: report, Kept: c.describeHistory(), SnapshotsSha256: digest(names),
		EarlierSha256: digest(names[:max(len(names)-1, 0)])}, err
}

func (c *call) take(q *pb.TakeSnapshot) (*pb.BackupResponse, error) {
	sc, err := parseScope(q.GetScope())
	if err != nil {
		return nil, err
	}
	o := snapshot.TakeOptions{AcceptMounts: q.GetAcceptMounts(), Forget: q.GetForget(), Outside: sc.isOutside}
	for _, e := range q.GetEvicted() {
		o.Evicted = append(o.Evicted, snapshot.Evicted{ID: e.GetJobId(), Paths: []string{e.GetPath()}})
	}
	return c.write(func(b *snapshot.Backup) (*pb.BackupReport, error) {
		b.KeepFree, b.ChangeLimit, b.Ignore = int64(q.GetKeepFreeBytes()), int(q.GetChangeLimit()), sc.ignores
		from, served, err := c.dial(q.GetOrigin())
		if err != nil {
			return nil, err
		}
		defer from.Close()
		if err := writeSource(c.root, b.Name, q.GetSource()); err != nil {
			return nil, err
		}
		if err := c.recordRetention(q.GetRetention()); err != nil {
			return nil, err
		}
		c.leaveInstructions()
		return c.covering(func() (*snapshot.Result, error) {
			if served.Records != nil {
				return b.Replicate(c.ctx, served.Records, from)
			}
			return b.Take(c.ctx, served.State, from, o)
		})
	})
}

// covering runs a change of the plain copy. It reports the folders of that before, so that no scrub meets the change, and the new ones after.
func (c *call) covering(change func() (*snapshot.Result, error)) (*pb.BackupReport, error) {
	if err := c.reportShown(); err != nil {
		return nil, err
	}
	result, err := change()
	if err == nil {
		err = c.reportShown()
	}
	return c.reportOf(result, err)
}

func (c *call) reportShown() error {
	shown := sync.OnceValue(func() []string {
		tops, _ := snapshot.Shown(c.ctx, c.root, c.q.GetName()) // the run reports a damaged backup
		return tops
	})
	id := c.q.GetRootId()
	return c.o.Covered(c.ctx, id, func(place string) bool { return c.o.IsOwnRoot(id) || slices.Contains(shown(), folder.Top(place)) })
}

func (c *call) approve(q *pb.ApproveSnapshot) (*pb.BackupResponse, error) {
	return c.write(func(b *snapshot.Backup) (*pb.BackupReport, error) {
		b.ChangeLimit = int(q.GetChangeLimit())
		return c.covering(func() (*snapshot.Result, error) { return b.Approve(c.ctx, q.GetSeen()) })
	})
}

// Evict has the backup that shows a path keep it as evicted, so that the plain copy does not follow its removal from the source.
// The job has read that copy already.
func (s *Service) Evict(ctx context.Context, jobID, rootID, place string) error {
	root, err := s.open(rootID)
	if err != nil {
		return err
	}
	names, err := snapshot.Names(root)
	if err != nil {
		return err
	}
	for _, name := range names {
		shown, err := snapshot.Shown(ctx, root, name)
		if err != nil {
			return err
		}
		if !slices.Contains(shown, folder.Top(place)) {
			continue
		}
		c := &call{Service: s, ctx: ctx, root: root, q: &pb.BackupRequest{RootId: rootID, Name: name}}
		_, err = c.write(func(b *snapshot.Backup) (*pb.BackupReport, error) {
			_, err := b.Evict(ctx, jobID, []string{place})
			return nil, err
		})
		if err != nil && !errors.Is(err, snapshot.ErrNoPath) {
			detail := detailOf(err)
			return backend.Fail(strings.TrimPrefix(detail.GetCode().String(), "ERROR_CODE_"), "its backup cannot record the eviction: %s", detail.GetMessage())
		}
	}
	return nil
}

// sourceFile says which directory a backup is of, so that a new server finds its history.
const sourceFile = "source.json"

type storedSource struct {
	Daemon    string `json:"daemon"`
	Root      string `json:"root"`
	Directory string `json:"directory"`
}

const maxSourceBytes = 64 << 10

// readSource is empty if the file is missing or damaged. The next run writes it again.
func readSource(root *beneath.Root, name string) *pb.BackupSource {
	var s storedSource
	text, _ := root.ReadFile(path.Join(snapshot.Dir(name), sourceFile), maxSourceBytes)
	_ = json.Unmarshal(text, &s)
	source := &pb.BackupSource{Daemon: s.Daemon, RootId: s.Root, Directory: s.Directory}
	if valid.Message(source) != nil {
		return &pb.BackupSource{}
	}
	return source
}

func writeSource(root *beneath.Root, name string, source *pb.BackupSource) error {
	if proto.Equal(readSource(root, name), source) {
		return nil
	}
	text, err := json.MarshalIndent(storedSource{source.GetDaemon(), source.GetRootId(), source.GetDirectory()}, "", " ")
	if err != nil {
		return err
	}
	if _, err := root.MkdirAll(snapshot.Dir(name), 0o700); err != nil {
		return err
	}
	file := path.Join(snapshot.Dir(name), sourceFile)
	_ = root.Unlink(file + ".new") // a crash may have left it
	if err := disk.WriteNew(root, file+".new", text, 0o600); err != nil {
		return err
	}
	return root.Replace(file+".new", file)
}
