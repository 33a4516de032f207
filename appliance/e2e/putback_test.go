package e2e

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

// A copy is taken of the running database, as Litestream or the sqlite3 shell take one, and put back by hand. The room's log
// then grows past the cursor from before, so that its number alone looks right.
func TestEveryStreamIsToldOfADatabasePutBack(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	job := r.startJob(r.preview(r.transfer("films", nil)))
	r.await(job.ID, "completed")
	room := r.Room("plaza")
	say := func(texts ...string) {
		for _, text := range texts {
			if _, err := r.Say(room, text); err != nil {
				t.Fatal(err)
			}
		}
	}
	say("kept")
	messages := "/rooms/" + room.String() + "/messages/stream"
	cursor := firstRecord(t, r.Server, messages, "0").Cursor
	streams := []string{messages, "/projects/default/events/stream", "/projects/default/commands/stream", "/jobs/" + job.ID + "/stream"}

	r.restartWith(func() {})
	for _, path := range streams {
		if got := firstRecord(t, r.Server, path, cursor); got.Reason == "epoch" {
			t.Errorf("%s after a plain restart: %+v", path, got)
		}
	}

	older := filepath.Join(t.TempDir(), "older.db")
	shell, err := sql.Open("sqlite", "file:"+r.DatabasePath()+"?mode=ro&_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	if _, err = shell.Exec("VACUUM INTO ?", older); errors.Join(err, shell.Close()) != nil {
		t.Fatalf("copy: %v", err)
	}
	say("lost")
	cursor = firstRecord(t, r.Server, messages, cursor).Cursor
	r.restartWith(func() { copyDatabase(t, older, r.DatabasePath()) })
	say("new", "newer")
	for _, path := range streams {
		if got := firstRecord(t, r.Server, path, cursor); got.Type != "gap" || got.Reason != "epoch" {
			t.Errorf("%s: %+v, want a gap of the epoch", path, got)
		}
	}
}

type streamRecord struct{ Type, Cursor, Reason string }

// firstRecord is the zero value when nothing follows the cursor.
func firstRecord(t *testing.T, s *appliancetest.Server, path, cursor string) (first streamRecord) {
	t.Helper()
	status, body := s.Admin("GET", path+"?follow=false&cursor="+cursor, nil)
	line, _, some := bytes.Cut(body, []byte("\n"))
	if status != 200 || some && json.Unmarshal(line, &first) != nil {
		t.Fatalf("%s: %d %s", path, status, body)
	}
	return first
}
