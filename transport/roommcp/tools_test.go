package roommcp_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/room/operation"
)

func (h *host) refused(tool string, args map[string]any, want string) {
	h.r.t.Helper()
	if res, text := h.call(tool, args); !res.IsError || !strings.Contains(text, want) {
		h.r.t.Errorf("%s %v: %s, want %s", tool, args, text, want)
	}
}

func TestEveryToolIsAnnotated(t *testing.T) {
	r := newRig(t)
	for _, op := range r.table().Operations() {
		if op.Effect == 0 {
			t.Errorf("%s does not state its effect", op.Name)
		}
	}
	list, err := r.host("fox", false).ListTools(r.ctx, nil)
	r.ok("list", err)
	for _, tool := range list.Tools {
		verb, _, _ := strings.Cut(tool.Name, "_")
		reads := strings.Contains("list get read load wait", verb) && tool.Name != "wait_for_approval" // that uses the approval up
		if a := tool.Annotations; a.ReadOnlyHint != reads ||
			*a.DestructiveHint != strings.Contains("update edit delete archive link unlink", verb) {
			t.Errorf("%s: read-only %v, destructive %v", tool.Name, a.ReadOnlyHint, *a.DestructiveHint)
		}
	}
}

func TestRoomsByName(t *testing.T) {
	r := newRig(t)
	r.newRoom("den", "owl")
	r.newRoom("nest", "owl")
	h := r.host("fox", false)
	h.must("connect_to_room", map[string]any{"room_id": "ops"})
	h.must("post_message", map[string]any{"room_id": "den", "body": "for the den"})
	if strings.Contains(h.must("read_context", nil), "for the den") ||
		!strings.Contains(h.must("read_context", map[string]any{"room_id": r.den}), "for the den") {
		t.Error("the post is in the wrong room")
	}
	h.refused("post_message", map[string]any{"room_id": "nest", "body": "x"}, "not a member")
	h.refused("list_participants", map[string]any{"room_id": "nest"}, "not a member")
	h.refused("post_message", map[string]any{"room_id": "lair", "body": "x"}, "none is called")
	r.newRoom("den", "fox")
	h.refused("post_message", map[string]any{"room_id": "den", "body": "x"}, "2 rooms are called")
}

func TestFilesGoThereAndBack(t *testing.T) {
	r := newRig(t)
	fox, owl := r.host("fox", false), r.host("owl", false)
	fox.enter(r.room)
	owl.enter(r.room)
	send := func(content []byte) string {
		res, _ := fox.call("send_file", map[string]any{"filename": "f", "content": content, "encoding": "base64", "body": "@owl look"})
		key := res.StructuredContent.(map[string]any)["mxc"].(string)
		if got := owl.must("wait_for_messages", map[string]any{"timeout_seconds": 0}); !strings.Contains(got, key) {
			t.Errorf("no %s in %s", key, got)
		}
		return key
	}
	for unit, isText := range map[string]bool{"€": true, "\x1b\"": true, "\x00\xff\x01": false} {
		content := bytes.Repeat([]byte(unit), 30_000)
		key := send(content)
		var got []byte
		for next := new(int64); next != nil; {
			var part operation.FilePart
			r.ok("part", json.Unmarshal(owl.small("read_file", map[string]any{"mxc": key, "offset": next}), &part))
			if got, next = append(append(got, part.Text...), part.Bytes...), part.Next; (part.Text != "") != isText {
				t.Errorf("%q: %d bytes came as text", unit, len(part.Text))
			}
		}
		if !bytes.Equal(got, content) {
			t.Errorf("%q came back changed", unit)
		}
	}
	png := []byte("\x89PNG\r\n\x1a\n" + strings.Repeat("x", 40_000))
	key := send(png)
	res, _ := owl.call("read_file", map[string]any{"mxc": key})
	if image := res.Content[1].(*mcp.ImageContent); image.MIMEType != "image/png" || !bytes.Equal(image.Data, png) {
		t.Errorf("an image of %d bytes, %s", len(image.Data), image.MIMEType)
	}
	owl.refused("read_file", map[string]any{"mxc": key, "room_id": "den"}, "no such file")
	owl.refused("read_file", map[string]any{"mxc": key, "offset": -1}, "offset")
	fox.refused("send_file", map[string]any{"filename": "f", "content": "?", "encoding": "base64"}, "must be base64")
	fox.refused("send_file", map[string]any{"filename": "f", "content": ""}, "content")
	fox.refused("send_file", map[string]any{"filename": "f", "content": "x", "thread_id": "none"}, "thread")
}

func TestTheNewestVersionNeverPostsToAnotherHostsRoom(t *testing.T) {
	r := newRig(t)
	r.version = ""
	first := r.host("fox", false)
	if v := first.InitializeResult().ProtocolVersion; v != "2026-07-28" || first.ID() != "" {
		t.Fatalf("version %s, session %q", v, first.ID())
	}
	first.enter(r.den)
	first.enter(r.room)
	first.must("post_message", map[string]any{"body": "alone"})
	r.host("owl", false).enter(r.den)
	first.must("post_message", map[string]any{"body": "still alone"})
	r.host("fox", false).enter(r.den)
	first.refused("post_message", map[string]any{"body": "for ops"}, "room_id: is required")
	first.must("post_message", map[string]any{"body": "for ops", "room_id": "ops"})
}
