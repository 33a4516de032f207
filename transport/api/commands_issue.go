package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// issueRoutes are the routes that issue a command (agents E.9). The command package parses their bodies, because a task's arguments
// must reach the agent exactly as they were written.
func issueRoutes() []route {
	return section{title: "Commands", resource: "commands", writers: access.Operator}.of(
		route{at: "POST /projects/{slug}/commands", id: "issueCommand", status: 202, also: []int{429},
			op: withBody[deferred[shape.NewCommand], shape.Command]((*API).issueAny),
			about: "Issue a command with any action. The action's role applies, and bulk actions count towards the bulk rate limit.\n" +
				aboutActions()},
		issueRoute[shape.RetryTask]("retry-task", "retryTask", "Retry a task."),
		issueRoute[shape.TaskCommand]("cancel-task", "cancelTask", "Cancel a task."),
		issueRoute[shape.RequeueTask]("requeue-dead-letter", "requeueDeadLetter", "Requeue a dead letter."),
		issueRoute[shape.BulkRetryCommand]("bulk-retry", "issueBulkRetry", "Retry matching tasks with a single command. "+
			"A filter with `task_ids` gets 410: use `bulk-retry-requests` instead.", 400, 410),
		issueRoute[shape.PurgeQueue]("purge-queue", "purgeQueue", "Delete every message in a queue."),
		issueRoute[shape.WorkerCommand]("restart-worker", "restartWorker", "Restart a worker."),
		issueRoute[shape.ResizePool]("pool-resize", "resizePool", "Grow or shrink a worker's pool."),
		issueRoute[shape.ConsumerCommand]("add-consumer", "addConsumer", "Make a worker consume a queue."),
		issueRoute[shape.ConsumerCommand]("cancel-consumer", "cancelConsumer", "Make a worker stop consuming a queue."),
		issueRoute[shape.RateLimit]("rate-limit", "setRateLimit", "Limit how often a task may start."),
	)
}

// aboutActions is the table of actions as a Markdown list.
func aboutActions() string {
	var b strings.Builder
	for _, a := range action.All() {
		redelivery := "not redelivered"
		if a.Redeliverable {
			redelivery = "redelivered"
		}
		fmt.Fprintf(&b, "\n- `%s`: %s (target %s, role %s, %s)", a.Name, a.Doc, a.TargetType, a.Role, redelivery)
	}
	return b.String()
}

// issueRoute is the row of an action's own route, with the permissions from the table of actions.
func issueRoute[B any](name, id, about string, also ...int) route {
	actions := action.All()
	spec := actions[slices.IndexFunc(actions, func(s action.Spec) bool { return s.Route == name })]
	return route{at: "POST /projects/{slug}/commands/" + name, id: id, about: about, role: spec.Role, bulk: spec.Bulk, status: 202, also: also,
		op: withBody(func(a *API, c *call, body deferred[B]) (out written[shape.Command], err error) {
			text, err := body.raw()
			if err != nil {
				return out, err
			}
			return out, c.respondOrBadFilter(a.issueByRoute(c, name, text))
		})}
}

func (a *API) issueByRoute(c *call, name string, text []byte) (out shape.Command, err error) {
	req, err := command.ParseRoute(name, text)
	if err == nil && req.Action == "bulk_retry" {
		err = c.checkRetryFilter(req.Payload)
	}
	if err != nil {
		return out, err
	}
	return a.issue(c, req)
}

// checkRetryFilter refuses task ids on the route of bulk_retry (agents E.9), and reports the keys that will be ignored.
func (c *call) checkRetryFilter(payload []byte) error {
	doc, err := rawjson.Parse(payload)
	if err != nil {
		return nil // the service reports it
	}
	defer doc.Release()
	switch filter := doc.Root().Get("filter"); {
	case !filter.Get("task_ids").IsAbsent():
		return fault.New(fault.Gone, "tasks are no longer named here: POST %s/projects/%s/bulk-retry-requests retries each with a "+
			"command of its own", Prefix, c.project.Slug).With("route", "bulk-retry-requests")
	case filter.Kind() == rawjson.Object:
		c.reportIgnoredFilters(bind.Body(filter, &shape.RetryFilter{}, true).Ignored)
	}
	return nil
}

// reportIgnoredFilters names unknown filter keys in the response, because a misspelt one selects more tasks than intended.
func (c *call) reportIgnoredFilters(keys []string) {
	c.reportIgnored(each(keys, func(key *string) string { return "filter." + *key }))
}

// respondOrBadFilter writes a handler's result, with 400 instead of 422 for an invalid filter (agents E.9). It returns other errors.
func (c *call) respondOrBadFilter(out any, err error) error {
	field, _ := fault.Details(err)["field"].(string)
	_, inProcess := c.w.(*kept) // a Client needs the error itself
	switch {
	case err == nil:
		c.respond(out)
	case !inProcess && fault.Is(err, fault.Invalid) && (field == "filter" || strings.HasPrefix(field, "filter.")):
		transport.WriteErrorAs(c.w, c.Request, http.StatusBadRequest, err)
	default:
		return err
	}
	return nil
}

func (a *API) issueAny(c *call, body deferred[shape.NewCommand]) (out shape.Command, err error) {
	text, err := body.raw()
	if err != nil {
		return out, err
	}
	req, err := command.ParseGeneric(text)
	if err != nil {
		return out, err
	}
	if spec, ok := action.Lookup(req.Action); ok && spec.Bulk {
		if err := c.countIn(a.opts.Bulk); err != nil {
			return out, err
		}
	}
	return a.issue(c, req)
}

func (a *API) issue(c *call, req command.IssueRequest) (shape.Command, error) {
	req.ProjectNo = c.project.No
	issued, err := a.Commands.Issue(c.Context(), c.who, req)
	out := showCommand(&issued.Command)
	out.Warning = issued.Warning()
	return out, err
}
