package e2e

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

// exported returns a reader of the entries of the room's export.
func (r *accessRig) exported(caller string) func(name string) string {
	body := r.want(200, caller, "GET /api/v1/rooms/$ops/export")
	entries, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	must(r.t, err)
	return func(name string) string {
		text, err := fs.ReadFile(entries, name)
		must(r.t, err)
		return string(text)
	}
}

func TestRoomExport(t *testing.T) {
	t.Parallel()
	r := newTeamRig(t)
	var uploads shape.Uploads
	_, uploaded := r.upload("ann", "/api/v1/rooms/$ops/media")
	must(t, json.Unmarshal([]byte(uploaded), &uploads))
	r.create("root", "ann", `POST /api/v1/rooms/$ops/messages {"body":"hunter2","request_id":"1","upload_ids":["`+uploads.IDs[0]+`"]}`)
	for range 200 { // a second page
		r.says("ann", "chatter")
	}
	r.want(201, "ann", `POST /api/v1/rooms/$ops/messages {"body":"reply","request_id":"2","thread_id":"$root"}`)
	for _, caller := range []string{"ann", "local"} {
		entry := r.exported(caller)
		lines := strings.Split(strings.TrimSpace(entry("messages.jsonl")), "\n")
		if len(lines) != 202 || !strings.Contains(lines[201], r.fill(`"thread_id":"$root"`)) || entry("attachments/1-1-a.txt") != "text" {
			t.Errorf("%s got %d lines and %s", caller, len(lines), entry("export.json"))
		}
	}
	r.want(404, "ben", "GET /api/v1/rooms/$ops/export")
	r.counts(2, "audit_log WHERE action = 'room.exported'")
	r.apiKey("viewer", "local", `"role":"viewer","scopes":["rooms:read"]`)
	if got := r.exported("viewer")("export.json"); !strings.Contains(got, "not a member") || strings.Contains(got, `"path"`) {
		t.Errorf("a read-only key got %s", got)
	}
	r.want(200, "ann", "DELETE /api/v1/room-messages/$root")
	entry := r.exported("ann")
	if all := entry("messages.jsonl") + entry("export.json"); strings.Contains(all, "hunter2") || strings.Contains(all, "a.txt") {
		t.Error("the export has a deleted message or its file")
	}
}
