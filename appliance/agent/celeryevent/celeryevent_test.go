package celeryevent

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/kit/rawjson"
)

const (
	heartbeat = `{"hostname": "w@vm", "utcoffset": -1.0, "pid": 7, "clock": 3, "freq": 2.0, "active": 0, "processed": 12,
		"loadavg": [0.1, 0.2, 0.3], "sw_ident": "py-celery", "timestamp": 1780315200.250001, "type": "worker-heartbeat"}`
	received = `{"hostname": "w@vm", "uuid": "t", "name": "add", "args": "(1, 2)", "kwargs": "{}", "retries": 1, "eta": null, "type": "task-received"}`
)

func wrapped(contentType, body string) string {
	return fmt.Sprintf(`{"body": %q, "content-encoding": "utf-8", "content-type": %q, "properties": {"body_encoding": "base64"}}`,
		base64.StdEncoding.EncodeToString([]byte(body)), contentType)
}

func read(message string) (events []Event, skipped Skipped) {
	body, skip := Unwrap([]byte(message))
	if skip != 0 {
		skipped[skip]++
		return nil, skipped
	}
	return Parse(body)
}

func TestMessages(t *testing.T) {
	t.Parallel()
	beat := Event{Type: WorkerHeartbeat, Hostname: "w@vm", PID: 7, Clock: 3, Interval: 2 * time.Second, Active: new(int64(0)),
		Processed: new(int64(12)), At: time.Date(2026, 6, 1, 12, 0, 0, 250001000, time.UTC)}
	receipt := Event{Type: TaskReceived, Hostname: "w@vm", TaskID: "t", Name: "add", Args: "(1, 2)", Kwargs: "{}", Retries: 1}
	for name, c := range map[string]struct {
		body string
		want []Event
	}{
		"the zone is not applied": {heartbeat, []Event{beat}},
		"a list":                  {"[" + received + "," + heartbeat + "]", []Event{receipt, beat}},
		"an application's own":    {`[{"type": "order-paid", "hostname": "w@vm"}, ` + received + `]`, []Event{receipt}},
		"other types": {`{"type": "worker-online", "hostname": "w", "timestamp": 1e300, "active": -1, "freq": "often", "pid": []}`,
			[]Event{{Type: WorkerOnline, Hostname: "w"}}},
	} {
		if got, skipped := read(wrapped("application/json", c.body)); skipped != (Skipped{}) || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v", name, got, skipped)
		}
	}
}

func TestOneOddEventCostsNoOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		fields, id string
		skip       Skip
	}{
		{fields: `"uuid": 4711`, id: "4711"},
		{fields: `"uuid": 123456789012345678901234567890`, id: "123456789012345678901234567890"},
		{fields: `"uuid": {"__type__": "uuid", "__value__": {"hex": "3f1c2d4e0b0e4b7e9c585a1d0d1b7f10"}}`, id: "3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10"},
		{fields: `"uuid": {"__type__": "decimal", "__value__": "1.50"}`, id: "1.50"},
		{fields: `"uuid": {"__type__": "bytes", "__value__": "abc"}`, id: "b'abc'"},
		{fields: `"uuid": "caf\udce9 \ud83d\ud83d\ude00 \\udce9 \" NaN"`, id: `caf\udce9 \ud83d😀 \udce9 " NaN`},
		{fields: "\"uuid\": \"caf\xe9\"", id: "caf\uFFFD"},
		{fields: `"uuid": "x", "runtime": NaN, "more": [Infinity, -Infinity, 1e999]`, id: "x"},
		{fields: `"more": ` + strings.Repeat(`[{"]":`, 500) + "1" + strings.Repeat("}]", 500) + `, "uuid": "x"`, id: "x"},
		{fields: `"uuid": "x", "traceback": "` + strings.Repeat("é", 3<<20) + `"`, id: "x"},
		{fields: `"uuid": [1]`, skip: BadTaskID},
		{fields: `"uuid": "x", "hostname": null`, skip: BadHostname},
		{fields: `"uuid": "x", "type": 5`, skip: NoType},
	} {
		events, skipped := Parse([]byte(`[` + received + `, {"type": "task-failed", "hostname": "w", ` + c.fields + `}, ` + received + `]`))
		wantIDs, wantSkipped := []string{"t", c.id, "t"}, Skipped{}
		if c.skip != 0 {
			wantIDs, wantSkipped[c.skip] = []string{"t", "t"}, 1
		}
		var ids []string
		for _, e := range events {
			ids = append(ids, e.TaskID)
		}
		if !reflect.DeepEqual(ids, wantIDs) || skipped != wantSkipped {
			t.Errorf("%.80s: %q, skipped %v", c.fields, ids, skipped)
		}
	}
}

func TestSkipsHaveTheirTrueReason(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		message string
		want    Skipped
	}{
		"pickle":          {wrapped("application/x-python-serialize", heartbeat), Skipped{NotJSON: 1}},
		"cut off":         {wrapped("application/json", heartbeat[:20]), Skipped{Malformed: 1}},
		"no envelope":     {heartbeat, Skipped{Malformed: 1}},
		"not an event":    {wrapped("application/json", `"hello"`), Skipped{NoType: 1}},
		"too many events": {wrapped("application/json", "["+strings.Repeat(received+",", maxEvents)+received+"]"), Skipped{TooMany: 1}},
		"too large":       {strings.Repeat(" ", MaxMessage+1), Skipped{TooLarge: 1}},
	} {
		if _, skipped := read(c.message); skipped != c.want {
			t.Errorf("%s: %v", name, skipped)
		}
	}
}

func FuzzCeleryEvent(f *testing.F) {
	f.Add(heartbeat)
	f.Add("[" + received + "]")
	f.Add(wrapped("application/json", heartbeat))
	f.Add(`["\udce9\ud83d\ude00\\", NaN, 1e999]`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = read(text)
		strict := toStrictJSON([]byte(text))
		if json.Valid([]byte(text)) && !rawjson.Valid(strict) || rawjson.Valid([]byte(text)) && string(strict) != text {
			t.Fatalf("as strict JSON: %s", strict)
		}
		events, skipped := Parse([]byte(text))
		again, skippedAgain := read(wrapped("application/json", text))
		if skippedAgain != skipped || !reflect.DeepEqual(events, again) {
			t.Fatalf("in an envelope %+v, %v; without %+v, %v", again, skippedAgain, events, skipped)
		}
		for _, e := range events {
			negative := e.Interval < 0 || e.Runtime != nil && *e.Runtime < 0 || !e.At.IsZero() && e.At.Unix() < 0
			if e.Type == "" || e.Hostname == "" || e.TaskID == "" && !e.Type.OfWorker() || negative {
				t.Fatalf("%+v", e)
			}
		}
	})
}
