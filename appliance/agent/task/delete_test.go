package task_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

func TestDeletingATaskEmptiesItsPackedEvents(t *testing.T) {
	g := newIngestRig(t)
	for _, id := range []string{"during", "after", "kept"} {
		g.one(batch(t, event("task.succeeded", id, 0, `{"result":"private `+id+`"}`)))
	}
	g.store(g.smallTasks(350, time.Second), 100)
	g.clock.Advance(time.Hour)
	records := g.records
	remove := func(id string) {
		testkit.Must(records.BulkDeleteTasks(t.Context(), 1, task.BulkDelete{Filter: task.Filter{Search: id}}))
	}
	// The first delete falls between the packer's read and its write.
	g.records = testkit.Must(task.NewRecords(laneWithPrelude{g.db, func() { remove("during") }},
		task.RecordsOptions{RetentionDays: 1, Clock: g.clock}))
	g.want("packed", fmt.Sprint(g.pack()), "1024")
	remove("after")
	var payloads []string
	for _, e := range testkit.Must(records.StreamEvents(t.Context(), 1, 0, task.EventFilter{}, 3)).Events {
		payloads = append(payloads, string(e.Payload))
	}
	g.want("payloads", strings.Join(payloads, " "), `{} {} {"result":"private kept"}`)
}
