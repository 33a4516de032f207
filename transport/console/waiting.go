package console

import (
	"errors"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

func waitingRoutes() []route {
	return []route{
		show("/p/{slug}/waiting", waitingPage),
		showOne("/p/{slug}/fires/{id}", inProject("fire"), firePage),
		show("/messages/{id}", messagePage),
	}
}

// waitingRows is how many of each kind the page lists; links lead to the rest.
const waitingRows = 25

func waitingPage(v *visit) (*page, error) {
	var data struct {
		Slug                string
		Causes              concernLines
		Commands            commandTable
		Pending, Dispatched shape.Page[shape.Command]
		Fires               shape.Page[shape.Fire]
		Retries             shape.Page[shape.BulkRetry]
	}
	if err := v.get(firstRows(v.api("commands"), shape.CommandFilter{Status: "pending"}, waitingRows), &data.Pending); err != nil {
		return nil, err
	}
	var causes shape.Attention
	err := errors.Join(
		v.get(firstRows(v.api("commands"), shape.CommandFilter{Status: "dispatched"}, waitingRows), &data.Dispatched),
		v.get(firstRows(v.api("bulk-retry-requests"), shape.BulkRetriesQuery{Open: true}, waitingRows), &data.Retries),
		v.getIfAllowed(firstRows(v.api("fires"), shape.FiresQuery{Status: "buffered"}, waitingRows), &data.Fires),
		v.get(apiQuery("/attention", shape.AttentionQuery{Project: v.project.Slug}), &causes))
	if err != nil {
		return nil, err
	}
	// A command without an agent stands for a bulk retry, which has a row of its own.
	open := slices.DeleteFunc(slices.Concat(data.Pending.Items, data.Dispatched.Items), func(c shape.Command) bool { return c.AgentID == nil })
	agents, err := v.commandAgents()
	if err != nil {
		return nil, err
	}
	causes.Items = slices.DeleteFunc(causes.Items, func(c shape.Concern) bool { return c.Level != "expiring" && plain(c.Of) != "queue" })
	data.Slug, data.Causes, data.Commands = v.project.Slug, v.concernLines(causes), v.commandTable(open, agents)

	var parts []string
	add := func(n int, more bool, noun, plural string) {
		if more {
			parts = append(parts, number(n)+"+ "+plural)
		} else if n > 0 {
			parts = append(parts, count(n, noun, plural))
		}
	}
	add(len(open), data.Pending.NextCursor != nil || data.Dispatched.NextCursor != nil, "command", "commands")
	add(len(data.Fires.Items), data.Fires.NextCursor != nil, "scheduled run", "scheduled runs")
	add(len(data.Retries.Items), data.Retries.NextCursor != nil, "bulk retry", "bulk retries")
	add(len(slices.DeleteFunc(causes.Items, func(c shape.Concern) bool { return c.Trigger != "queue_unserved" })), false,
		"queue without a worker", "queues without a worker")
	lead := "Nothing is pending."
	if len(parts) > 0 {
		lead = strings.Join(parts, ", ") + "."
	}
	return &page{View: "waiting", Data: data, Title: "Pending commands", Lead: lead, Live: true, CLI: v.cli("commands", "list", "--state", "pending")}, nil
}
