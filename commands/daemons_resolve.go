package commands

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// What of the archive plane can be named by name, id or a beginning of its id, as the server calls it.
const (
	kindDaemon   = "daemon"
	kindRoute    = "route"
	kindJob      = "job"
	kindCommand  = "command" // to a daemon
	kindResource = "resource"
)

// whereListed is the hint for a name that stands for nothing.
var whereListed = map[string]string{
	kindDaemon: "`signalbox daemons list` has the names; a daemon is there once it has run and connected",
	kindRoute:  "`signalbox routes list` has the names",
	kindJob:    "a job is named by its id: `signalbox jobs list` has them",
}

// named asks what a text stands for. An exact name wins over beginnings of ids and parts of names.
func (c *client) named(ctx context.Context, kind, arg string) (shape.Named, error) {
	return c.onlyMatch(ctx, shape.ArchiveResolveQuery{Kind: kind, Text: arg})
}

func (c *client) namedResource(ctx context.Context, daemon shape.Named, arg string) (shape.Named, error) {
	return c.onlyMatch(ctx, shape.ArchiveResolveQuery{Kind: kindResource, Text: arg, Daemon: shape.UUID(daemon.ID)})
}

// optionalID resolves the value of a flag, which may be empty.
func (c *client) optionalID(ctx context.Context, kind, arg string) (shape.UUID, error) {
	if arg == "" {
		return "", c.Err()
	}
	found, err := c.named(ctx, kind, arg)
	return shape.UUID(found.ID), err
}

func (c *client) onlyMatch(ctx context.Context, query shape.ArchiveResolveQuery) (shape.Named, error) {
	if err := c.Err(); err != nil {
		return shape.Named{}, err
	}
	kind, arg := query.Kind, query.Text
	if arg == "" {
		return shape.Named{}, usagef("%s: name or id is empty", kind)
	}
	answer, err := c.resolveInArchive(ctx, query)
	if err != nil {
		return shape.Named{}, err
	}
	matches := answer.Matches
	switch len(matches) {
	case 0:
		return shape.Named{}, &apiError{fault: fault.New(fault.NotFound, "no %s %q", kind, arg), wireCode: string(fault.NotFound), hint: whereListed[kind]}
	case 1:
		return matches[0], nil
	}
	candidates := make([]string, 0, len(matches))
	for _, m := range matches {
		candidates = append(candidates, strings.TrimSpace(m.ID+" "+oneLine(cmp.Or(answer.Places[m.ID], m.Name))))
	}
	return shape.Named{}, ambiguous(kind, arg, candidates)
}

// resolveInArchive asks what a text stands for in the archive plane.
func (c *client) resolveInArchive(ctx context.Context, query shape.ArchiveResolveQuery) (answer shape.Matches, err error) {
	err = c.get(ctx, "/archive/resolve", bind.Values(query), &answer)
	return answer, err
}

// archiveClient makes the client and resolves one argument.
func (o *options) archiveClient(ctx context.Context, kind, arg string) (*client, shape.Named, error) {
	c := o.newClient()
	if id, ok := fullID(arg); ok && kind == kindJob { // however old it is
		return c, shape.Named{ID: id}, c.Err()
	}
	n, err := c.named(ctx, kind, arg)
	return c, n, err
}

// hintReading is for content that is not listed although it is there.
const hintReading = "content without a torrent is listed once its daemon has read it; `signalbox daemon status --config FILE` on that machine shows what is being read"

// resourceName takes a name as a shell completes it, with a closing slash and raw bytes, or as the inventory spells it.
func resourceName(arg string) string {
	return pathrule.Spell(pathrule.Raw(strings.TrimRight(arg, "/")))
}

// resource finds a resource of a daemon in what is known of it; a daemon that was never asked is asked first.
func (o *options) resource(ctx context.Context, c *client, daemon shape.Named, arg string, wait time.Duration) (shape.Named, error) {
	found, err := c.namedResource(ctx, daemon, arg)
	if !fault.Is(err, fault.NotFound) {
		return found, err
	}
	if _, askErr := o.askInventory(ctx, c, daemon, shape.InventoryRequest{Scope: "resources"}, wait); askErr != nil {
		o.out.say("the inventory of %s could not be refreshed: %v", oneLine(daemon.Name), askErr)
		return found, err
	}
	if found, err = c.namedResource(ctx, daemon, arg); fault.Is(err, fault.NotFound) {
		api := &apiError{fault: fault.New(fault.NotFound, "daemon %s has no resource %q", daemon.Name, arg), wireCode: string(fault.NotFound)}
		api.hint = "`signalbox inventory resources " + oneLine(daemon.Name) + "` lists what it has; " + hintReading
		if strings.Contains(arg, "/") {
			api.hint = "name a resource as the inventory lists it, without a path inside it, or as ROOT/DIR/NAME; a job takes a part of one with --files 'NAME/DIR/**'"
		}
		err = api
	}
	return found, err
}

// jobResource finds the resource of a job. Content is not listed until its daemon has read it, so a part of a name counts
// only when the daemon has said that nothing has exactly that name.
func (o *options) jobResource(ctx context.Context, c *client, daemon shape.Named, arg string, wait time.Duration) (shape.Named, error) {
	found, err := c.namedResource(ctx, daemon, arg)
	if arg == "" || err == nil && (found.Name == arg || found.ID == arg) {
		return found, err
	}
	deadline := time.Now().Add(wait)
	for pause := o.retryDelay; ; pause = min(2*pause, 20*o.retryDelay) {
		a, askErr := o.askInventory(ctx, c, daemon, shape.InventoryRequest{Scope: "resources", Name: arg}, time.Until(deadline))
		switch {
		case askErr == nil, fault.Is(askErr, fault.Invalid): // an older server does not know the question
			return o.resource(ctx, c, daemon, arg, wait)
		case a.Error == nil || a.Error.Code != "busy":
			return shape.Named{}, askErr
		case !time.Now().Before(deadline):
			exit := exitf(ExitTimeout, "daemon %s has not read %s within %s", daemon.Name, arg, wait)
			exit.hint = "it is still reading: try again later, or with a longer --wait"
			return shape.Named{}, exit
		case pause == o.retryDelay:
			o.out.say("waiting until %s has read %s", oneLine(daemon.Name), oneLine(arg))
		}
		select {
		case <-time.After(min(pause, time.Until(deadline))):
		case <-ctx.Done():
			return shape.Named{}, ctx.Err()
		}
	}
}

// askInventory has a daemon asked, and waits for its answer.
func (o *options) askInventory(ctx context.Context, c *client, daemon shape.Named, body shape.InventoryRequest,
	wait time.Duration) (shape.InventoryQuery, error) {
	seconds := min(max(int(wait/time.Second), 1), 120)
	body.Wait = &seconds
	patient := *c
	patient.timeout = max(c.timeout, time.Duration(seconds)*time.Second+c.timeout/2)
	if o.stdio.IsTerminal {
		o.out.say("querying %s", oneLine(daemon.Name))
	}
	var a shape.InventoryQuery
	if err := patient.post(ctx, apiPath("daemons", daemon.ID, "inventory"), body, &a); err != nil {
		return a, err
	}
	switch a.State {
	case "complete":
		return a, nil
	case "failed":
		return a, faultExit(a.Error, "the query to daemon %s failed", daemon.Name)
	}
	exit := exitf(ExitTimeout, "daemon %s has not responded within %ds", daemon.Name, seconds)
	exit.hint = "the query continues, and its result will be stored: try again without --refresh, or with a longer --wait"
	return a, exit
}

// faultExit is the exit of a work that ended with an error of the archive plane.
func faultExit(e *shape.ArchiveError, format string, args ...any) *exitError {
	code := ExitFailed
	if e != nil && e.Retryable {
		code = ExitDegraded
	}
	exit := exitf(code, format, args...)
	if text := e.String(); text != "" {
		exit.msg += ": " + text
	}
	return exit
}

func (o *options) completeDaemons() cobra.CompletionFunc {
	return o.completeFrom("/daemons", func(r record[completable]) (string, string) { return r.V.Name, r.V.State })
}

func (o *options) completeRoutes() cobra.CompletionFunc {
	return o.completeFrom("/routes", func(r record[completable]) (string, string) { return r.V.Name, r.V.State })
}

// completeJobs completes ids of jobs that have not ended.
func (o *options) completeJobs(query shape.JobsQuery) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(contextOf(cmd), completionPatience)
		defer cancel()
		c := o.newClient()
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		rows, _, err := list[shape.Job](ctx, c, "/jobs", bind.Values(query), 100)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var ids []string
		for _, r := range rows {
			if strings.HasPrefix(r.V.ID, prefix) {
				ids = append(ids, r.V.ID+"\t"+oneLine(r.V.Operation+" "+r.V.Title+", "+r.V.State))
			}
		}
		return ids, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeResources completes names of resources of the daemon that the first argument names.
func (o *options) completeResources() cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(contextOf(cmd), completionPatience)
		defer cancel()
		if len(args) == 0 {
			return o.completeDaemons()(cmd, args, prefix)
		}
		c, daemon, err := o.archiveClient(ctx, kindDaemon, args[0])
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		query := bind.Values(shape.ResourcesQuery{Text: prefix})
		rows, _, err := list[shape.Resource](ctx, c, apiPath("daemons", daemon.ID, "resources"), query, 100)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var names []string
		for _, r := range rows {
			if strings.HasPrefix(r.V.Name, prefix) {
				names = append(names, oneLine(r.V.Name)+"\t"+sizeText(r.V.LogicalBytes))
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeEach completes each argument by its own completion.
func completeEach(each ...cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(each) || each[len(args)] == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return each[len(args)](cmd, args, prefix)
	}
}
