package celeryevent

import (
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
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

func read(message string) ([]Event, error) {
	body, err := Unwrap([]byte(message))
	if err != nil {
		return nil, err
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
		"an application's own":    {`[{"type": "order-paid", "hostname": "w@vm"}, 5, ` + received + `]`, []Event{receipt}},
		"a task without an id":    {`{"type": "task-started", "hostname": "w@vm", "uuid": 5}`, nil},
		"other types": {`{"type": "worker-online", "hostname": "w", "timestamp": 1e300, "active": -1, "freq": "often", "pid": []}`,
			[]Event{{Type: WorkerOnline, Hostname: "w"}}},
	} {
		if got, err := read(wrapped("application/json", c.body)); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestOnlyJSONIsRead(t *testing.T) {
	t.Parallel()
	for name, message := range map[string]string{
		"pickle":          wrapped("application/x-python-serialize", heartbeat),
		"compressed":      wrapped("application/json", "x\x9c\x03\x00"),
		"no envelope":     heartbeat,
		"not an event":    wrapped("application/json", `"hello"`),
		"too many events": wrapped("application/json", "["+strings.Repeat("{},", maxEvents)+"{}]"),
		"too large":       wrapped("application/json", heartbeat+strings.Repeat(" ", MaxMessage)),
	} {
		if events, err := read(message); !errors.Is(err, ErrNotJSON) {
			t.Errorf("%s: %v, %v", name, events, err)
		}
	}
}

func FuzzCeleryEvent(f *testing.F) {
	f.Add(heartbeat)
	f.Add("[" + received + "]")
	f.Add(wrapped("application/json", heartbeat))
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = read(text)
		events, err := Parse([]byte(text))
		again, errAgain := read(wrapped("application/json", text))
		if !errors.Is(errAgain, err) || !reflect.DeepEqual(events, again) {
			t.Fatalf("in an envelope %+v, %v; without %+v, %v", again, errAgain, events, err)
		}
		for _, e := range events {
			negative := e.Interval < 0 || e.Runtime != nil && *e.Runtime < 0 || !e.At.IsZero() && e.At.Unix() < 0
			if e.Type == "" || e.Hostname == "" || e.TaskID == "" && !e.Type.OfWorker() || negative {
				t.Fatalf("%+v", e)
			}
		}
	})
}
