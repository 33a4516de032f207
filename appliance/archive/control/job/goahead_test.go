package job

import (
	"testing"
	"time"

	"signalbox/appliance/archive"
)

// A decision may be committed while the connection reads the database for the acks that were due before it.
func TestGoAheadThatComesDuringALookIsKept(t *testing.T) {
	link, now := archive.Link{Daemon: archive.DaemonRef{No: 1}, Generation: 7}, time.Now()
	const jobNo = 9
	for _, earlierWasGoAhead := range []bool{false, true} {
		var a acks
		a.m = map[int64]*owed{}
		a.add(1, 7, jobNo, earlierWasGoAhead)
		handed := a.due(link, now, time.Minute)
		a.add(1, 7, jobNo, true)
		a.sent(link, handed, nil, now)
		if handed = a.due(link, now, time.Minute); len(handed) != 1 {
			t.Fatalf("after a go-ahead (%v): %d acks are due, want the new one", earlierWasGoAhead, len(handed))
		}
		if a.sent(link, handed, nil, now); len(a.m) != 0 {
			t.Errorf("still owed after it was sent: %v", a.m)
		}
	}
}
