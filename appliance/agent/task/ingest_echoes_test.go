package task

import (
	"testing"
	"time"
)

func TestEchoesKeepTheLatestAndNoMore(t *testing.T) {
	var e echoes
	const n = 3 * echoGeneration
	for key := range uint64(n) {
		e.match(key, 0, telling{process: 1}, time.Time{})
	}
	if kept := len(e.young) + len(e.old); kept > 2*echoGeneration {
		t.Errorf("%d attempts are kept", kept)
	}
	if end := e.match(n-echoGeneration, 0, telling{process: 2}, time.Time{}); len(end.told) != 2 {
		t.Error("a recent attempt is forgotten")
	}
}
