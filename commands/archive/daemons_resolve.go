package archive

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// What of the archive plane can be named by name, id or a beginning of its id, as the server calls it.
const (
	KindDaemon   = "daemon"
	KindRoute    = "route"
	KindJob      = "job"
	KindCommand  = "command" // to a daemon
	kindResource = "resource"
)

// whereListed is the hint for a name that stands for nothing.
var whereListed = map[string]string{
	KindDaemon: "`signalbox daemons list` has the names; a daemon is there once it has run and connected",
	KindRoute:  "`signalbox routes list` has the names",
	KindJob:    "a job is named by its id: `signalbox jobs list` has them",
}

// findNamed asks what a text stands for. An exact name wins over beginnings of ids and parts of names.
func findNamed(ctx context.Context, c *cli.Client, kind, arg string) (shape.Named, error) {
	return onlyMatch(ctx, c, shape.ArchiveResolveQuery{Kind: kind, Text: arg})
}

func namedResource(ctx context.Context, c *cli.Client, daemon shape.Named, arg string) (shape.Named, error) {
	return onlyMatch(ctx, c, shape.ArchiveResolveQuery{Kind: kindResource, Text: arg, Daemon: shape.UUID(daemon.ID)})
}

// OptionalID resolves the value of a flag, which may be empty.
func OptionalID(ctx context.Context, c *cli.Client, kind, arg string) (shape.UUID, error) {
	if arg == "" {
		return "", c.Err()
	}
	found, err := findNamed(ctx, c, kind, arg)
	return shape.UUID(found.ID), err
}

func onlyMatch(ctx context.Context, c *cli.Client, query shape.ArchiveResolveQuery) (shape.Named, error) {
	kind, arg := query.Kind, query.Text
	if id, ok := cli.FullID(arg); ok && kind == KindJob { // however old it is
		return shape.Named{ID: id}, c.Err()
	}
	if arg == "" {
		return shape.Named{}, cli.Usagef("%s: name or id is empty", kind)
	}
	answer, err := resolveInArchive(ctx, c, query)
	if err != nil {
		return shape.Named{}, err
	}
	matches := answer.Matches
	switch len(matches) {
	case 0:
		return shape.Named{}, cli.WithHint(cli.NotFound("no %s %q", kind, arg), whereListed[kind])
	case 1:
		return matches[0], nil
	}
	candidates := make([]string, 0, len(matches))
	for _, m := range matches {
		candidates = append(candidates, strings.TrimSpace(m.ID+" "+cli.OneLine(cmp.Or(answer.Places[m.ID], m.Name))))
	}
	return shape.Named{}, cli.Ambiguous(kind, arg, candidates)
}

// resolveInArchive asks what a text stands for in the archive plane.
func resolveInArchive(ctx context.Context, c *cli.Client, query shape.ArchiveResolveQuery) (answer shape.Matches, err error) {
	err = c.Get(ctx, "/archive/resolve", bind.Values(query), &answer)
	return answer, err
}

// ByName finds one of a kind.
func ByName(kind string) cli.Finder[*cli.Client, shape.Named] {
	return func(ctx context.Context, o *cli.Options, arg string) (*cli.Client, shape.Named, error) {
		c := o.Client()
		n, err := findNamed(ctx, c, kind, arg)
		return c, n, err
	}
}

var findDaemon, findRoute, findJobID = ByName(KindDaemon), ByName(KindRoute), ByName(KindJob)

// hintReading is for content that is not listed although it is there.
const hintReading = "content without a torrent is listed once its daemon has read it; `signalbox daemon status --config FILE` on that machine shows what is being read"

// findResource finds a resource of a daemon in what is known of it; a daemon that was never asked is asked first.
func findResource(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, arg string, wait time.Duration) (shape.Named, error) {
	found, err := namedResource(ctx, c, daemon, arg)
	if !fault.Is(err, fault.NotFound) {
		return found, err
	}
	if _, askErr := askInventory(ctx, o, c, daemon, shape.InventoryRequest{Scope: "resources"}, wait); askErr != nil {
		o.Out.Say("%s could not be rescanned: %v", cli.OneLine(daemon.Name), askErr)
		return found, err
	}
	if found, err = namedResource(ctx, c, daemon, arg); fault.Is(err, fault.NotFound) {
		hint := "`signalbox inventory resources " + cli.OneLine(daemon.Name) + "` lists what it has; " + hintReading
		if strings.Contains(arg, "/") {
			hint = "name a resource as the inventory lists it, without a path inside it, or as ROOT/DIR/NAME; a job takes a part of one with --files 'NAME/DIR/**'"
		}
		err = cli.WithHint(cli.NotFound("daemon %s has no resource %q", daemon.Name, arg), hint)
	}
	return found, err
}

// jobResource finds the resource of a job. Content is not listed until its daemon has read it, so a part of a name counts
// only when the daemon has said that nothing has exactly that name.
func jobResource(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, arg string, wait time.Duration) (shape.Named, error) {
	found, err := namedResource(ctx, c, daemon, arg)
	if arg == "" || err == nil && (found.Name == arg || found.ID == arg) {
		return found, err
	}
	deadline := time.Now().Add(wait)
	pauses := loop.Backoff{Initial: o.RetryDelay, Cap: 20 * o.RetryDelay}
	for n := 0; ; n++ {
		a, askErr := askInventory(ctx, o, c, daemon, shape.InventoryRequest{Scope: "resources", Name: arg}, time.Until(deadline))
		switch {
		case askErr == nil:
			return findResource(ctx, o, c, daemon, arg, wait)
		case a.Error == nil || a.Error.Code != "busy":
			return shape.Named{}, askErr
		case !time.Now().Before(deadline):
			exit := cli.Exitf(cli.ExitTimeout, "daemon %s has not read %s within %s", daemon.Name, arg, wait)
			exit.Hint = "it is still reading: try again later, or with a longer --wait"
			return shape.Named{}, exit
		case n == 0:
			o.Out.Say("waiting until %s has read %s", cli.OneLine(daemon.Name), cli.OneLine(arg))
		}
		if !loop.Sleep(ctx, clock.System(), min(pauses.Delay(n), time.Until(deadline))) {
			return shape.Named{}, ctx.Err()
		}
	}
}

// askInventory has a daemon asked, and waits for its answer.
func askInventory(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, body shape.InventoryRequest,
	wait time.Duration) (shape.InventoryQuery, error) {
	if o.Stdio.IsTerminal {
		o.Out.Say("querying %s", cli.OneLine(daemon.Name))
	}
	return QueryInventory(ctx, c, daemon, body, wait)
}

// QueryInventory is askInventory without a word to the terminal.
func QueryInventory(ctx context.Context, c *cli.Client, daemon shape.Named, body shape.InventoryRequest,
	wait time.Duration) (shape.InventoryQuery, error) {
	seconds := min(max(int(wait/time.Second), 1), 120)
	body.Wait = &seconds
	var a shape.InventoryQuery
	if err := waiting(c, time.Duration(seconds)*time.Second).Post(ctx, cli.APIPath("daemons", daemon.ID, "inventory"), body, &a); err != nil {
		return a, err
	}
	switch a.State {
	case "complete":
		return a, nil
	case "failed":
		return a, faultExit(a.Error, "the query to daemon %s failed", daemon.Name)
	}
	exit := cli.Exitf(cli.ExitTimeout, "daemon %s has not responded within %ds", daemon.Name, seconds)
	exit.Hint = "the query continues, and its result will be stored: try again without --rescan, or with a longer --wait"
	return a, exit
}

// faultExit is the exit of a work that ended with an error of the archive plane.
func faultExit(e *shape.ArchiveError, format string, args ...any) *cli.ExitError {
	code := cli.ExitFailed
	if e != nil && e.Retryable {
		code = cli.ExitDegraded
	}
	exit := cli.Exitf(code, format, args...)
	if text := e.String(); text != "" {
		exit.Msg += ": " + text
	}
	return exit
}

func completeDaemons(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/daemons", func(r cli.Completable) (string, string) { return r.Name, r.State })
}

func completeRoutes(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/routes", func(r cli.Completable) (string, string) { return r.Name, r.State })
}

// completeFromList offers the word of each row that begins with the prefix. An error offers nothing.
func completeFromList[T any](cmd *cobra.Command, o *cli.Options, path string, query url.Values, prefix string,
	offer func(T) (word, about string)) (words []string, _ cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), cli.CompletionTimeout)
	defer cancel()
	rows, _, _ := cli.List[T](ctx, o.Client(), path, query, 100)
	for _, r := range rows {
		if word, about := offer(r.V); strings.HasPrefix(word, prefix) {
			words = append(words, cli.OneLine(word)+"\t"+cli.OneLine(about))
		}
	}
	return words, cobra.ShellCompDirectiveNoFileComp
}

// completeJobs completes the first argument with the ids of the jobs that the query selects.
func completeJobs(o *cli.Options, query shape.JobsQuery) cobra.CompletionFunc {
	return cli.CompleteEach(func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return completeFromList(cmd, o, "/jobs", bind.Values(query), prefix,
			func(j shape.Job) (string, string) { return j.ID, j.Operation + " " + j.Title + ", " + j.State })
	})
}

// completeResources completes names of resources of the daemon that the first argument names.
func completeResources(o *cli.Options) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), cli.CompletionTimeout)
		defer cancel()
		if len(args) == 0 {
			return completeDaemons(o)(cmd, args, prefix)
		}
		_, daemon, err := findDaemon(ctx, o, args[0])
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completeFromList(cmd, o, cli.APIPath("daemons", daemon.ID, "resources"), bind.Values(shape.ResourcesQuery{Text: prefix}), prefix,
			func(r shape.Resource) (string, string) { return r.Name, SizeText(r.LogicalBytes) })
	}
}
