package audit_test

import (
	"testing"

	"signalbox/appliance/kit/fault"
)

func TestAWatchedWriteFailsAfterAnothersOnItsTarget(t *testing.T) {
	b := newBook(t)
	log := b.log.Bind(b.st)
	b.append(entry(1))
	ctx, end, err := log.Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b.append(entry(2))
	for range 2 { // neither an earlier row, nor one of another target, nor its own stands in the way
		if err := log.Append(ctx, entry(1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Append(ctx, entry(2)); !fault.Is(err, fault.Conflict) || !end() {
		t.Fatalf("the write after another's: %v", err)
	}
	if err := log.Append(ctx, entry(2)); err != nil {
		t.Errorf("after the end: %v", err)
	}
}
