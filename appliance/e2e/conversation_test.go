package e2e

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/kit/secret"
)

func TestConversationTools(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	all := r.host("bot", "").lists("")
	for _, version := range []string{"", "2025-06-18"} {
		few := r.host("bot", version, "tools=conversation").lists("")
		text, err := json.Marshal(few)
		t.Logf("%d of %d tools, %d bytes", len(few), len(all), len(text))
		if err != nil || len(few) != 13 || len(all) < 40 || len(text) > 13_000 {
			t.Errorf("the set is not small: %v", err)
		}
	}
	r.contains("bot", "POST /mcp?tools=some {}", "must be all or conversation")

	r.create("closed", "local", `POST /api/v1/rooms {"name":"closed"}`)
	for i := range 21 {
		r.want(201, "local", fmt.Sprintf(`POST /api/v1/rooms/$ops/messages {"body":"Port %d.","request_id":"r%[1]d"}`, i))
	}
	h := r.host("bot", "", "tools=conversation")
	page := h.reads(`search_messages {"room_id":"ops","q":"port"}`, "Port 20.")
	cursor := regexp.MustCompile(`cursor":"[^"]+"`).FindString(page)
	h.reads(`search_messages {"room_id":"ops","q":"port","`+cursor+`}`, "Port 0.")
	h.reads(`search_messages {"room_id":"lobby","q":"port"}`, `"messages":[]`)
	h.isRefused(`search_messages {"room_id":"$closed","q":"port"}`, "member")
	h.isRefused(`search_messages {"room_id":"ops","q":"port","cursor":"x"}`, "cursor: invalid")

	h.isRefused(`list_proposals {"room_id":"ops"}`, noGrant)
	r.want(201, "local", granting("default", "ops"))
	r.want(201, "local", granting("default", "lobby"))
	r.reportFailure(`{"exception":"Oops","task_name":"add"}`, "a")
	h.reads(`propose {"room_id":"ops","action":"retry","id":"a"}`, "pending")
	h.reads(`list_proposals {"room_id":"ops","pending":true}`, `"action":"retry"`)
	h.reads(`list_proposals {"room_id":"lobby"}`, `"proposals":[]`)
}

func TestRunsFilesAndFailureReachTheRightReaders(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.person("ben", "user")
	token := r.runIn("ops")
	r.host(token, "").reads(`send_file {"filename":"a.txt","content":"x"}`, "a.txt")
	r.counts(1, "room_items WHERE attachments IS NOT NULL AND thread_root_no IS NOT NULL")

	polled := r.want(200, "bot", `POST /agents/$bot/runs/poll {"token_sha256":"`+secret.RoomKeyHash(token)+`","max_turns":1,"max_age_seconds":60}`)
	run := regexp.MustCompile(`"run_id":"[^"]+"`).FindString(polled)
	r.want(200, "bot", `POST /agents/$bot/runs/fail {`+run+`,"reason":"failed","detail":"no credit at https://ann:hunter2@model/"}`)
	r.apiKey("root", "local", `"role":"admin"`)
	r.alsoInTheConsole("root")
	for _, line := range []string{"GET /api/v1/room-agents/$bot", "GET /console/room-agents/$bot"} {
		shown := r.want(200, "root", line)
		_, other := r.try("ben", line)
		if !strings.Contains(shown, "no credit") || strings.Contains(shown, "hunter2") || strings.Contains(other, "no credit") {
			t.Errorf("%s shows %s\nand to another user %s", line, shown, other)
		}
	}
	r.counts(0, "room_items WHERE body LIKE '%no credit%'")
}
