package roommcp_test

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestArgumentsAsHostsSendThem(t *testing.T) {
	r := newRig(t)
	r.say(r.room, "first")
	r.say(r.room, "second")
	h := r.host("fox", false)
	h.enter(r.room)
	for _, c := range []struct {
		tool, args, want string
		refused          bool
	}{
		{"read_context", `{"limit":"1"}`, `"truncated":true`, false},
		{"read_context", `"{\"limit\": 1}"`, `"truncated":true`, false},
		{"read_context", `{"since":"","before":"","limit":"","thread_id":"","part":""}`, "first", false},
		{"read_context", `{"room_id":"","limit":"null"}`, "first", false},
		{"wait_for_messages", `{"timeout_seconds":"0"}`, `"cursor"`, false},
		{"wait_for_messages", `{"timeout_seconds":0.0,"after":"","include_unaddressed":"True"}`, `"cursor"`, false},
		{"send_targeted_message", `{"body":"x","target_names":"[\"owl\"]","target_roles":""}`, `"owl":`, false},
		{"send_targeted_message", `{"body":42,"target_names":"owl"}`, `"owl":`, false},
		{"post_message", `{"body":"[1]"}`, "event_id", false},
		{"read_context", `{"limit":1}`, `"body":"[1]"`, false},
		{"create_room", `{"name":"lair","description":"","agent_names":"fox","roles":"[{\"name\":\"lead\",\"exclusive\":\"true\"}]"}`, "lair", false},
		{"list_roles", `{"room_id":"lair"}`, `"exclusive":true`, false},

		{"read_context", `{"limit":"ten"}`, "limit: must be a whole number", true},
		{"read_context", `{"limit":"1.5"}`, "limit: must be a whole number", true},
		{"read_context", `[]`, "arguments: must be a JSON object", true},
		{"post_message", `{"body":""}`, "body", true},
		{"send_targeted_message", `{"body":"x","target_names":"owl, fox"}`, "target_names: must be a list of strings", true},
		{"wait_for_messages", `{"timeout_seconds":"soon"}`, "timeout_seconds: must be a whole number", true},
		{"wait_for_messages", `{"after":"x"}`, "after: must be a whole number", true},
		{"wait_for_messages", `{"include_unaddressed":"yes"}`, "include_unaddressed: must be true or false", true},
		{"wait_for_messages", `{"timeout":1}`, `"timeout"`, true},
	} {
		if res, text := h.call(c.tool, json.RawMessage(c.args)); res.IsError != c.refused || !strings.Contains(text, c.want) {
			t.Errorf("%s %s: %s, want %s", c.tool, c.args, text, c.want)
		}
	}
}

func TestAHostThatFillsInEmptyTextsErasesNothing(t *testing.T) {
	r := newRig(t)
	h := r.host("fox", false)
	h.must("create_room", map[string]any{"name": "lair", "description": "ours", "agent_names": []string{"fox"}, "instructions": "Hush."})
	h.must("connect_to_room", map[string]any{"room_id": "lair"})
	if got := h.must("update_room", map[string]any{"name": "", "description": "mine", "instructions": ""}); !strings.Contains(got, "Hush.") {
		t.Errorf("the instructions are gone: %s", got)
	}
	h.refused("update_room", map[string]any{"name": "nest", "description": "", "instructions": ""}, "only one of description, instructions")
	if got := h.must("update_room", map[string]any{"instructions": ""}); strings.Contains(got, "Hush.") {
		t.Errorf("the instructions are still there: %s", got)
	}
}
