package daemon

import (
	"context"
	"strings"
	"testing"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

type fullStore struct{ store.Lane }

func (fullStore) Update(context.Context, string, func(*store.Tx) error) error {
	return fault.New(fault.Unavailable, "database or disk is full")
}

func TestEveryRefusedWriteSaysWhatToDo(t *testing.T) {
	d := &Daemon{o: Options{Name: "attic", Store: fullStore{}}}
	err := d.update(t.Context(), "daemon.registered", nil)
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "daemon attic could not write its database") {
		t.Error(err)
	}
}
