package history

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
)

// Size is what the files take that a backup has beside its plain copy.
func Size(root *beneath.Root, name string) uint64 { return sizeOf(root, snapshot.HistoryDir(name)) }

// sizeOf adds up the files below a directory. It passes over what it cannot read, which must not fail a run.
func sizeOf(parent *beneath.Root, name string) (bytes uint64) {
	dir, err := parent.Sub(name)
	if err != nil {
		return 0
	}
	defer dir.Close()
	_ = dir.ReadDir("", func(e beneath.Entry) error {
		if e.Type.IsDir() {
			bytes += sizeOf(dir, e.Name)
		} else if st, err := dir.Lstat(e.Name); err == nil {
			bytes += uint64(st.Size)
		}
		return nil
	})
	return bytes
}

// ExpiryReport describes an expiry for the server, and for a prune without one.
func ExpiryReport(done *snapshot.Expired) *pb.ExpiryReport {
	r := &pb.ExpiryReport{Remaining: uint64(done.Remaining), Files: uint64(done.Files), Bytes: uint64(done.Bytes), Detail: done.Held}
	for _, record := range done.Records {
		if record.Deleted {
			r.DeletedFiles += uint64(record.Files)
		} else if r.Removed++; r.Removed <= archive.MaxExpiredTimes {
			r.RemovedTimes = append(r.RemovedTimes, timestamppb.New(record.Time))
		}
	}
	return r
}
