package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func queueRoutes() []route {
	return []route{
		show("/p/{slug}/queues", queuesPage),
		dialog("/p/{slug}/queues/{id}/purge", purgeQueueForm),
		dialog("/p/{slug}/brokers/new", about((*visit).brokersToChange, newBrokerForm)),
		dialog("/p/{slug}/brokers/{id}/edit", about((*visit).brokerToChange, editBrokerForm)),
		dialog("/p/{slug}/brokers/{id}/remove", about((*visit).brokerToChange, removeBrokerForm)),
	}
}

type queueRow struct {
	shape.Queue
	Consumers int
	Unserved  bool // it is known that no online worker takes from it
	Day       *trendRow
}

type queuesData struct {
	fleet[queueRow]
	Brokers                            shape.Brokers
	MayPurge, MaySetBroker, Unmeasured bool
	Reserved, Scheduled                bool // some queue has the figure
}

func (v *visit) allQueues() ([]shape.Queue, error) {
	return allIfAllowed[shape.Queue](v, v.api("queues"), shape.FleetQuery{Paged: true})
}

func queuesPage(v *visit) (*page, error) {
	if err := v.need(http.MethodGet, v.api("queues")); err != nil {
		return nil, err
	}
	queues, err := v.allQueues()
	if err != nil {
		return nil, err
	}
	workers, err := allIfAllowed[shape.Worker](v, v.api("workers"), shape.WorkersQuery{Departed: new(false), FleetQuery: shape.FleetQuery{Paged: true}})
	if err != nil {
		return nil, err
	}
	d := queuesData{MayPurge: v.may(http.MethodPost, v.api("commands", "purge-queue")), MaySetBroker: v.may(http.MethodPost, v.api("brokers"))}
	if err := v.get(v.api("brokers"), &d.Brokers); err != nil {
		return nil, err
	}
	days, err := v.lastDayBy("queue")
	if err != nil {
		return nil, err
	}
	consumers, complete := queueConsumers(workers)
	var rows []queueRow
	var waiting, measured, unserved int64
	for _, q := range queues {
		row := queueRow{Queue: q, Consumers: consumers[queueKey{q.Engine, q.Name}], Day: cmp.Or(days[q.Engine+"\x00"+q.Name], days[q.Name])}
		row.Unserved = row.Consumers == 0 && complete[q.Engine]
		if q.ConsumerCount != nil { // the broker also sees workers without an agent
			row.Unserved = *q.ConsumerCount == 0
		}
		if row.Unserved {
			unserved++
		}
		d.Reserved, d.Scheduled = d.Reserved || q.ReservedCount != nil, d.Scheduled || q.ScheduledCount != nil
		if q.PendingCount != nil {
			waiting, measured = waiting+*q.PendingCount, measured+1
		}
		if v.nameMatches(q.Name) && v.passes("engine", q.Engine) {
			rows = append(rows, row)
		}
	}
	lead := fmt.Sprintf("%s waiting in %s.", count(waiting, "task"), count(measured, "queue"))
	down := slices.ContainsFunc(d.Brokers.Items, func(b shape.Broker) bool { return b.Error != nil })
	switch {
	case down && measured == 0:
		lead = "The broker is unreachable, so depths are unknown."
	case down:
		lead += " A broker is unreachable, so its queues are not counted."
	case len(queues) == 0:
		lead = "No queue has been reported yet."
	case measured == 0:
		lead = count(len(queues), "queue") + " in use. No depth is known."
	}
	if unserved > 0 {
		lead += " " + count(unserved, "queue has", "queues have") + " no worker."
	}
	d.fleet, d.Unmeasured = fleetOf(v, len(queues), rows), int(measured) < len(queues)
	p := &page{View: "queues", Title: "Queues", Lead: lead, Live: true, CLI: v.cliWith("queues", "engine", v.value("engine")), Data: d}
	if d.MaySetBroker && len(d.Brokers.Items) < 2 {
		p.Actions = []action{{Label: "Connect a broker…", URL: v.projectURL("brokers", "new"), Icon: "plug"}}
	}
	return p, nil
}

// queueConsumers counts the online workers of each queue. The counts are complete for an engine that has workers, if all the
// online ones report their queues.
func queueConsumers(workers []shape.Worker) (consumers map[queueKey]int, complete map[string]bool) {
	consumers, complete = map[queueKey]int{}, map[string]bool{}
	for _, w := range workers {
		if _, seen := complete[w.Engine]; !seen {
			complete[w.Engine] = true
		}
		// A worker that sends nothing but the events of its tasks falls silent whenever it is idle.
		if w.State != "offline" && len(w.Queues) == 0 {
			complete[w.Engine] = false
		}
		for _, name := range w.Queues {
			if w.State == "online" {
				consumers[queueKey{w.Engine, name}]++
			}
		}
	}
	return consumers, complete
}

// purgeQueueForm sends the depth that the visitor saw, not the latest: no more is then deleted than was confirmed.
func purgeQueueForm(v *visit) (*form, error) {
	var queues []shape.Queue
	if err := v.get(apiQuery(v.api("queues"), shape.FleetQuery{Search: v.PathValue("id")}), &queues); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(queues, func(q shape.Queue) bool { return q.ID == v.PathValue("id") })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no such queue")
	}
	q, measured := queues[i], "Its depth is unknown."
	if q.PendingCount != nil {
		measured = "It held " + count(q.PendingCount, "task") + " at the last report."
	}
	return control{route: "purge-queue", capability: "purge_queue",
		flags: []any{"--queue", q.Name, "--observed-depth", cmp.Or(plain(q.PendingCount), "COUNT")},
		form: form{Title: "Purge " + q.Name + "?", Verb: "Purge queue", Danger: true, Confirm: q.Name, Cancel: v.projectURL("queues"),
			Text: []string{"This deletes all tasks that wait in the queue, and cannot be undone. " + measured},
			Fields: []field{
				{Name: "observed_depth", Label: "Tasks you expect to delete", Kind: "number", Value: plain(q.PendingCount),
					Help: "They are counted again, and nothing is deleted if there are more."},
				{Name: "force", Label: "Purge however many there are", Kind: "checkbox"}}},
		body: func() (shape.CommandRequest, error) {
			if v.value("force") != "" {
				return &shape.PurgeQueue{Queue: q.Name, Engine: q.Engine, Force: true}, nil
			}
			n, err := strconv.ParseUint(v.value("observed_depth"), 10, 53)
			if err != nil {
				return nil, fault.Field("observed_depth", "enter a whole number, or choose to purge however many there are")
			}
			return &shape.PurgeQueue{Queue: q.Name, Engine: q.Engine, ObservedDepth: new(int64(n))}, nil
		},
	}.build(v, q.Engine)
}
