package task

import (
	"testing"
	"time"
)

func TestEchoesKeepTheLatestAndNoMore(t *testing.T) {
	for _, processes := range []uint64{1, 5} {
		var e echoes
		n, kept := 3*echoTellings/processes, echoTellings/processes-1
		for key := range n {
			for process := range processes {
				e.match(key, 0, telling{process: process}, time.Time{})
			}
		}
		told := 0
		for _, end := range e.ring {
			told += len(end.told)
		}
		if len(e.ring) > echoTellings || told > echoTellings {
			t.Errorf("%d attempts with %d tellings are kept", len(e.ring), told)
		}
		late := telling{process: processes}
		if end := e.match(n-kept, 0, late, time.Time{}); uint64(len(end.told)) != processes+1 {
			t.Errorf("%d processes: a recent attempt is forgotten", processes)
		}
		if end := e.match(n-kept-3, 0, late, time.Time{}); len(end.told) != 1 {
			t.Errorf("%d processes: an old attempt is remembered", processes)
		}
	}
}

func TestEchoesOfTwoAttemptsComeInTheirOrder(t *testing.T) {
	var e echoes
	const key = 7
	for event := range uint64(2) {
		e.match(key, 0, telling{process: 1, event: event}, time.Time{}).counted = event + 1
		e.match(key+echoChains, 0, telling{process: 1, event: event}, time.Time{}) // another task in the same list
	}
	for event := range uint64(2) {
		if end := e.match(key, 0, telling{process: 2, event: 10 + event}, time.Time{}); end.counted != event+1 {
			t.Errorf("echo %d is taken for attempt %d", event+1, end.counted)
		}
	}
}
