package copies

import (
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/store"
)

// LinkRecord names the links that a target has recorded of a source root at a time.
type LinkRecord struct {
	Keeper     uuid.UUID `json:"keeper"`
	Root       string    `json:"root"` // of the keeper
	Daemon     string    `json:"daemon"`
	SourceRoot string    `json:"source_root"`
	At         time.Time `json:"at"`
}

// Request recalls them.
func (r LinkRecord) Request() *pb.LinkRequest {
	return &pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_RECALL, RootId: r.Root, Daemon: r.Daemon, SourceRootId: r.SourceRoot,
		At: timestamppb.New(r.At)}
}

// CanStore is false for an entry that a root is known to be unable to hold.
func CanStore(root *pb.StorageEntry, name string, size uint64, symlink bool) bool {
	if symlink && root.GetPublishing() != nil && !root.GetPublishing().GetSupportsSymlink() {
		return false
	}
	return root.GetProfile() == nil || pathrule.CheckTarget(name, size, root.GetProfile()) == nil
}

// StoreGuarded stores one of the EvictedParts that a job turns into versions although they are evicted, or else may be. The first
// replaces what an earlier preflight of the job has stored.
func StoreGuarded(tx *store.Tx, jobNo int64, evicted bool, part int, files []folder.File) error {
	if err := exec(tx, `DELETE FROM archive_guarded_versions WHERE job_no = ? AND evicted = ? AND part >= ?`, jobNo, evicted, part); err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_guarded_versions (job_no, evicted, part, files) VALUES (?, ?, ?, ?)`, jobNo, evicted, part, folder.Encode(files))
}

// DoubtfulAmong finds the content of files among those that only a copy had after a restore. Its keys are folder.File.Content.
func DoubtfulAmong(tx store.Reader, files []folder.File) (map[folder.File]bool, error) {
	wanted, found := contentOf(files), map[folder.File]bool{}
	return found, store.Each(tx, func(row *store.Row) error {
		part, err := scanFiles(row, nil)
		for _, f := range part {
			if wanted[f.Content()] {
				found[f.Content()] = true
			}
		}
		return err
	}, `SELECT files FROM archive_doubtful_files`)
}

// IsListed reports whether the inventory has a folder at the location.
func (l Location) IsListed(tx store.Reader) (bool, error) {
	_, listed, err := selectSummary(tx, l.place())
	return listed, err
}
