package archive

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewInventoryCommand builds `signalbox inventory`.
func NewInventoryCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inventory",
		Short: "List a daemon's resources, files and storage",
		Long: `List a daemon's resources, files and storage.

The server shows the daemon's last report; --rescan requests a new one. A missing report is requested automatically.`,
		Example: `  signalbox inventory resources nas
  signalbox inventory resources nas ubuntu --rescan
  signalbox inventory tree nas ubuntu-24.04
  signalbox inventory storage nas`,
	}
	cmd.AddCommand(newInventoryResourcesCommand(opts), newInventoryTreeCommand(opts), newInventoryStorageCommand(opts))
	return cmd
}

// freshness says whether to ask the daemon, and how long to wait for it.
type freshness struct {
	rescan bool
	wait   time.Duration
}

func (f *freshness) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.rescan, "rescan", false, "request a new report from the daemon")
	cli.DurationVar(cmd.Flags(), &f.wait, "wait", time.Minute, "how long to wait for the daemon, up to 2m")
}

// ask asks the daemon when --rescan says so.
func (f *freshness) ask(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, body shape.InventoryRequest) error {
	if !f.rescan {
		return nil
	}
	_, err := askInventory(ctx, o, c, daemon, body, f.wait)
	return err
}

// asOf tells on a terminal how old what is shown is.
func asOf(o *cli.Options, at *shape.Time) {
	if o.Stdio.IsTerminal && at != nil {
		o.Out.Say("as of %s; --rescan updates it", o.Out.Relative(at))
	}
}

func newInventoryResourcesCommand(opts *cli.Options) *cobra.Command {
	var (
		fresh  freshness
		f      cli.Filters
		absent bool
	)
	cmd := &cobra.Command{
		Use:   "resources DAEMON [TEXT]",
		Short: "List the resources of a daemon, optionally filtered by name",
		Example: `  signalbox inventory resources nas
  signalbox inventory resources nas ubuntu --rescan
  signalbox inventory resources nas --absent --json`,
		ValidArgsFunction: cli.CompleteEach(completeDaemons(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			ctx := cmd.Context()
			c, daemon, err := findDaemon(ctx, opts, args[0])
			if err != nil {
				return err
			}
			query := shape.ResourcesQuery{Absent: absent}
			if len(args) == 2 {
				if query.Text = args[1]; query.Text == "" {
					return cli.Usagef("TEXT: is empty")
				}
			}
			list, err := fetchResources(ctx, opts, c, daemon, &fresh, query, &f)
			if err != nil {
				return err
			}
			p, view := list.page, list.view
			return opts.Print(cli.PageDoc(p, cli.Doc("view", printedView(view))), func() error {
				table := make([][]string, 0, len(p.Items))
				names := map[string]int{}
				for _, r := range p.Items {
					names[r.V.Name]++
					table = append(table, []string{r.V.Name, SizeText(r.V.LogicalBytes), complete(&r.V), cli.Itoa(r.V.FileCount),
						resourceState(&r.V), r.V.Root, r.V.ResourceID})
				}
				header := []string{"NAME", "SIZE", "COMPLETE", "FILES", "STATE", "ROOT", "ID"}
				if slices.ContainsFunc(cli.Values(p.Items), func(r shape.Resource) bool { return len(r.Labels) > 0 || r.Category != "" }) {
					header = append(header, "CATEGORY", "LABELS")
					for i, r := range p.Items {
						table[i] = append(table[i], cli.Dash(r.V.Category), cli.Dash(strings.Join(r.V.Labels, ", ")))
					}
				}
				if slices.ContainsFunc(cli.Values(p.Items), func(r shape.Resource) bool { return len(r.Trackers) > 0 }) {
					header = append(header, "TRACKERS")
					for i, r := range p.Items {
						table[i] = append(table[i], cli.Dash(truncate.FitRunes(strings.Join(r.V.Trackers, ", "), 50)))
					}
				}
				if err := opts.Out.Table(header, table); err != nil {
					return err
				}
				for _, r := range p.Items {
					remarkOnResource(opts, daemon, &r.V, names[r.V.Name] > 1)
				}
				if p.NextCursor != nil {
					opts.Out.Say("there are more; --limit shows more at once")
				}
				if view != nil && view.Unhashed > 0 {
					opts.Out.Say("%s: %s", cli.OneLine(daemon.Name), unhashedText(view.Unhashed))
				}
				if len(p.Items) == 0 && f.Cursor == "" {
					opts.Out.Say("hint: %s; then try again with --rescan", hintReading)
				}
				if view != nil {
					asOf(opts, &view.CommittedAt)
				}
				return nil
			})
		},
	}
	fresh.add(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cmd.Flags().BoolVar(&absent, "absent", false, "include resources that no longer exist")
	return cmd
}

// fetchResources reads the resources of a daemon, and asks it when none are known.
func fetchResources(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, fresh *freshness, query shape.ResourcesQuery,
	f *cli.Filters) (resourceList, error) {
	path := cli.APIPath("daemons", daemon.ID, "resources")
	read := func() (list resourceList, err error) {
		list.view, err = resourceView(ctx, c, path)
		if err != nil {
			return list, err
		}
		list.page, err = cli.FetchPages[shape.Resource](ctx, c, path, bind.Values(query), f)
		return list, err
	}
	if !fresh.rescan {
		list, err := read()
		switch {
		case err != nil:
			return list, err
		case list.view == nil:
		case len(list.page.Items) > 0 || f.Cursor != "":
			return list, nil
		default:
			return awaitHashed(ctx, o, c, daemon, fresh.wait, list, read), nil
		}
	}
	if _, err := askInventory(ctx, o, c, daemon, shape.InventoryRequest{Scope: "resources"}, fresh.wait); err != nil {
		return resourceList{}, err
	}
	list, err := read()
	if err != nil {
		return list, err
	}
	return awaitHashed(ctx, o, c, daemon, fresh.wait, list, read), nil
}

// remarkOnResource says what is wrong or odd about a resource, and where it lies if another has the same name.
func remarkOnResource(o *cli.Options, daemon shape.Named, r *shape.Resource, namesake bool) {
	arg := r.Name
	if namesake && !r.Absent && r.Root != "" {
		arg = r.ResourceID
		o.Out.Say("%s is %s in root %s", cli.OneLine(arg), cli.OneLine(strings.TrimPrefix(r.RelativeDir+"/"+r.Name, "/")), cli.OneLine(r.Root))
	}
	switch {
	case r.Absent:
	case r.Problem != nil:
		o.Out.Say("%s: %s", cli.OneLine(r.Name), cli.OneLine(*r.Problem))
	case r.NotedCount > 0:
		o.Out.Say("%s has unusual entries (%d, of which %d cannot be transferred): `signalbox inventory tree %s %s --entries noted --rescan` names them",
			cli.OneLine(r.Name), r.NotedCount, r.UncarriedCount, cli.ShellQuote(cli.OneLine(daemon.Name)), cli.ShellQuote(cli.OneLine(arg)))
	}
}

// resourceView tells how fresh a daemon's list of resources is; nil: it never gave one.
func resourceView(ctx context.Context, c *cli.Client, path string) (*shape.InventoryView, error) {
	var p shape.ResourcePage
	err := c.Get(ctx, path, bind.Values(shape.ResourcesQuery{Limit: 1}), &p)
	return p.View, err
}

// complete says how much of what is selected is there.
func complete(r *shape.Resource) string {
	switch {
	case r.Unread(), r.Placeless(), r.BackendState == "error":
		return "-"
	case r.CompletedSelectedBytes >= r.SelectedBytes:
		return "yes"
	case r.SelectedBytes == 0:
		return "-"
	}
	return percent(float64(r.CompletedSelectedBytes) / float64(r.SelectedBytes))
}

func resourceState(r *shape.Resource) string {
	switch {
	case r.Absent:
		return "absent"
	case r.Placeless():
		return "no content"
	case r.Unread():
		return "not read yet"
	}
	return words(r.BackendState)
}

func newInventoryStorageCommand(opts *cli.Options) *cobra.Command {
	var fresh freshness
	cmd := &cobra.Command{
		Use:   "storage DAEMON",
		Short: "List the directories that a daemon works in, with their free space",
		Example: `  signalbox inventory storage nas
  signalbox inventory storage nas --rescan --json`,
		ValidArgsFunction: cli.CompleteEach(completeDaemons(opts)),
		RunE: cli.RunList(opts, cli.Listing[shape.Storage]{
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.Storage], error) {
				c, daemon, err := findDaemon(cmd.Context(), opts, args[0])
				if err != nil {
					return nil, err
				}
				return cli.OnePage(fetchStorage(cmd.Context(), opts, c, daemon, &fresh))
			},
			Show: func(rows []shape.Storage) error { return storageTable(opts, rows) },
		}),
	}
	fresh.add(cmd)
	return cmd
}

// fetchStorage reads the roots of a daemon, and asks it when none are known.
func fetchStorage(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named,
	fresh *freshness) (rows []cli.Record[shape.Storage], err error) {
	ask := shape.InventoryRequest{Scope: "storage"}
	if err := fresh.ask(ctx, o, c, daemon, ask); err != nil {
		return nil, err
	}
	path := cli.APIPath("daemons", daemon.ID, "storage")
	if err := c.Get(ctx, path, nil, &rows); err != nil || len(rows) > 0 || fresh.rescan {
		return rows, err
	}
	if _, err := askInventory(ctx, o, c, daemon, ask, fresh.wait); err != nil {
		return nil, err
	}
	return rows, c.Get(ctx, path, nil, &rows)
}

func storageTable(o *cli.Options, rows []shape.Storage) error {
	table := make([][]string, 0, len(rows))
	for _, s := range rows {
		state := "writable"
		switch {
		case s.Error != nil:
			state = s.Error.String()
		case !s.Writable:
			state = "read only"
		}
		table = append(table, []string{s.RootID, s.Kind, SizeText(s.FreeBytes), SizeText(s.TotalBytes),
			cli.Dash(strings.Join(s.SameFilesystemAs, ", ")), state,
			o.Out.When(&s.SeenAt)})
	}
	return o.Out.Table([]string{"ROOT", "FOR", "FREE", "TOTAL", "SAME FILE SYSTEM AS", "STATE", "AS OF"}, table)
}

// printedView is what --json tells of a view: all but its revision.
func printedView(v *shape.InventoryView) any {
	if v == nil {
		return nil
	}
	return struct {
		Scope       string    `json:"scope"`
		Entries     int64     `json:"entries"`
		CommittedAt time.Time `json:"committed_at"`
	}{v.Scope, v.Entries, v.CommittedAt.Std()}
}
