package shape

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestWhatIsReadIsWrittenAgain(t *testing.T) {
	for _, c := range []struct {
		name string
		into any
		text string
	}{
		{"whole seconds", new(Time), `"2026-01-02T03:04:05Z"`},
		{"six digits", new(Time), `"2026-01-02T03:04:05.120000Z"`},
		{"an unknown state", new(DeliveryPath), `{"connection_id":"c","state":"new_word","text":""}`},
		{"no policy", new(AgentPolicy), `{"agent_id":"a","addressable":"","owner_only":false,"open_command":null,"policy":null}`},
		{"an unknown policy", new(AgentPolicy), `{"agent_id":"a","addressable":"","owner_only":false,"open_command":null,"policy":{"z":1.0,"a":2}}`},
	} {
		if err := json.Unmarshal([]byte(c.text), c.into); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if got, err := json.Marshal(c.into); string(got) != c.text {
			t.Errorf("%s: got %s, %v", c.name, got, err)
		}
	}
}

func TestStatusOfAnotherVersionIsRead(t *testing.T) {
	var s Status
	err := json.Unmarshal([]byte(`{"version":"1","started_at":null,"new_field":1}`), &s)
	if err != nil || s.Version != "1" || s.Rooms != nil || !s.StartedAt.Std().IsZero() {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestOpaqueIsWrittenLikeItsValue(t *testing.T) {
	for _, escape := range []bool{false, true} {
		encode := func(v any) string {
			var b strings.Builder
			enc := json.NewEncoder(&b)
			enc.SetEscapeHTML(escape)
			if err := enc.Encode(v); err != nil {
				t.Fatal(err)
			}
			return b.String()
		}
		for _, v := range []any{nil, (*Named)(nil), map[string]any{"path": "<a&b>\u2028", "bytes": uint64(1<<64 - 1)}, json.RawMessage(`{"a": 1.0}`)} {
			if got, want := encode(Opaque{Value: v}), encode(v); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
