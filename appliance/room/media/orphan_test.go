package media_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/room/media"
)

func TestFilesOutliveTheRestoreOfAnOlderDatabase(t *testing.T) {
	newer := newRig(t, nil)
	file := newer.save("the only copy")[0]
	older := newRig(t, func(o *media.Options) { o.Dir = newer.o.Dir })
	for _, days := range []time.Duration{100, 29} { // the time counts from the first sweep, not from the upload
		older.clock.Advance(days * 24 * time.Hour)
		older.reopen()
		older.sweepAll()
		f, err := newer.m.Open(t.Context(), newer.member, newer.room, file.Media)
		if err != nil {
			t.Fatalf("back with the newer database: %v", err)
		}
		_ = f.Close()
	}
	older.clock.Advance(24 * time.Hour)
	done := older.sweepAll()
	if done.Files != 1 {
		t.Errorf("after 30 days: swept %+v", done)
	}
}

func TestFailedUploadIsSweptSoon(t *testing.T) {
	r := newRig(t, nil)
	u, err := r.m.Begin(t.Context(), r.member, r.room)
	if err != nil {
		t.Fatal(err)
	}
	defer u.Close()
	if err := u.Add(t.Context(), "a.txt", "text/plain", strings.NewReader("text")); err != nil {
		t.Fatal(err)
	}
	r.exec(`DELETE FROM room_members`)
	_, err = u.Save(t.Context())
	r.clock.Advance(2 * time.Hour)
	done := r.sweepAll()
	if err == nil || done.Files != 1 {
		t.Errorf("saved with %v, swept %+v", err, done)
	}
}
