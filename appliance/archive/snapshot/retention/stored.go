package retention

import (
	"encoding/json/v2"
	"path"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
)

const (
	fileName     = "retention.json"
	maxFileBytes = 4096
)

type stored struct {
	Thin     bool   `json:"thin,omitzero"`
	Versions uint32 `json:"keep_versions_seconds,omitzero"`
	Deleted  uint32 `json:"keep_deleted_seconds,omitzero"`
}

// Read returns the rule in a backup's directory. One that is missing or not understood keeps everything.
func Read(root *beneath.Root, dir string) Rule {
	var s stored
	text, _ := root.ReadFile(path.Join(dir, fileName), maxFileBytes)
	if json.Unmarshal(text, &s, json.RejectUnknownMembers(true)) != nil {
		return Rule{}
	}
	return Rule{Thin: s.Thin, Versions: time.Duration(s.Versions) * time.Second, Deleted: time.Duration(s.Deleted) * time.Second}
}

// Write removes the earlier rule first. That needs no room, so neither a full disk nor a crash leaves a rule that no longer holds.
func (r Rule) Write(root *beneath.Root, dir string) error {
	if Read(root, dir) == r {
		return nil
	}
	file := path.Join(dir, fileName)
	text, err := json.Marshal(stored{r.Thin, uint32(r.Versions / time.Second), uint32(r.Deleted / time.Second)})
	if err != nil {
		return err
	}
	if _, err := root.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := root.Unlink(file); err != nil && !beneath.IsNotFound(err) {
		return err
	}
	if _, err := root.SyncDir(dir); err != nil {
		return err
	}
	return disk.WriteNew(root, file, text, 0o600)
}

// Of converts a message.
func Of(m *pb.Retention) Rule {
	return Rule{Thin: m.GetThin(), Versions: m.GetKeepVersions().AsDuration(), Deleted: m.GetKeepDeleted().AsDuration()}
}

// Message is nil for nil.
func (r *Rule) Message() *pb.Retention {
	if r == nil {
		return nil
	}
	return &pb.Retention{Thin: r.Thin, KeepVersions: durationpb.New(r.Versions), KeepDeleted: durationpb.New(r.Deleted)}
}
