package backend

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/clock"
)

// NewestMtime is the latest mtime of some files, in Unix nanoseconds; 0: none.
type NewestMtime int64

// Add takes in a regular file that is not empty. A write sets mtime and ctime, so a file that is dated in the future was last
// written no later than its ctime.
func (n *NewestMtime) Add(st beneath.Stat) {
	written := time.Unix(0, st.CtimeNS)
	written = clock.Earlier(written, st.Mtime())
	if st.Mode.IsRegular() && st.Size > 0 && written.Unix() >= archive.EarliestClock {
		*n = max(*n, NewestMtime(written.UnixNano()))
	}
}

// Message is newest_mtime of a resource.
func (n NewestMtime) Message() *timestamppb.Timestamp {
	if n == 0 {
		return nil
	}
	return timestamppb.New(time.Unix(0, int64(n)))
}
