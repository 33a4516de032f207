package commands

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newInventoryCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inventory",
		Short: "List a daemon's resources, files and storage",
		Long: `List a daemon's resources, files and storage.

The server shows the daemon's last report; --refresh requests a new one. A missing report is requested automatically.`,
		Example: `  signalbox inventory resources nas
  signalbox inventory resources nas ubuntu --refresh
  signalbox inventory tree nas ubuntu-24.04
  signalbox inventory storage nas`,
	}
	cmd.AddCommand(newInventoryResourcesCommand(opts), newInventoryTreeCommand(opts), newInventoryStorageCommand(opts))
	return cmd
}

// freshness says whether to ask the daemon, and how long to wait for it.
type freshness struct {
	refresh bool
	wait    time.Duration
}

func (f *freshness) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.refresh, "refresh", false, "request a new report from the daemon")
	durationVar(cmd.Flags(), &f.wait, "wait", time.Minute, "how long to wait for the daemon, up to 2m")
}

// ask asks the daemon when --refresh says so.
func (f *freshness) ask(ctx context.Context, o *options, c *client, daemon shape.Named, body shape.InventoryRequest) error {
	if !f.refresh {
		return nil
	}
	_, err := o.askInventory(ctx, c, daemon, body, f.wait)
	return err
}

// asOf tells on a terminal how old what is shown is.
func (o *options) asOf(at *shape.Time) {
	if o.stdio.IsTerminal && at != nil {
		o.out.say("as of %s; --refresh updates it", o.out.relative(at))
	}
}

func newInventoryResourcesCommand(opts *options) *cobra.Command {
	var (
		fresh  freshness
		f      filters
		absent bool
	)
	cmd := &cobra.Command{
		Use:   "resources DAEMON [TEXT]",
		Short: "List the resources of a daemon, optionally filtered by name",
		Example: `  signalbox inventory resources nas
  signalbox inventory resources nas ubuntu --refresh
  signalbox inventory resources nas --absent --json`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeEach(opts.completeDaemons()),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.checkLimit(); err != nil {
				return err
			}
			ctx := cmd.Context()
			c, daemon, err := opts.archiveClient(ctx, kindDaemon, args[0])
			if err != nil {
				return err
			}
			ask := shape.InventoryRequest{Scope: "resources"}
			if err := fresh.ask(ctx, opts, c, daemon, ask); err != nil {
				return err
			}
			path := apiPath("daemons", daemon.ID, "resources")
			view, err := resourceView(ctx, c, path)
			if err != nil {
				return err
			}
			if view == nil && !fresh.refresh {
				if _, err := opts.askInventory(ctx, c, daemon, ask, fresh.wait); err != nil {
					return err
				}
				if view, err = resourceView(ctx, c, path); err != nil {
					return err
				}
			}
			query := shape.ResourcesQuery{Absent: absent}
			if len(args) == 2 {
				if query.Text = args[1]; query.Text == "" {
					return usagef("TEXT: is empty")
				}
			}
			p, err := fetchPages[shape.Resource](ctx, c, path, bind.Values(query), &f)
			if err != nil {
				return err
			}
			return opts.print(pageDoc(p, newDoc("view", printedView(view))), func() error {
				table := make([][]string, 0, len(p.Items))
				names := map[string]int{}
				for _, r := range p.Items {
					names[r.V.Name]++
					table = append(table, []string{r.V.Name, sizeText(r.V.LogicalBytes), complete(&r.V), itoa(r.V.FileCount), resourceState(&r.V), r.V.Root, r.V.ResourceID})
				}
				header := []string{"NAME", "SIZE", "COMPLETE", "FILES", "STATE", "ROOT", "ID"}
				if slices.ContainsFunc(values(p.Items), func(r shape.Resource) bool { return len(r.Labels) > 0 || r.Category != "" }) {
					header = append(header, "CATEGORY", "LABELS")
					for i, r := range p.Items {
						table[i] = append(table[i], dash(r.V.Category), dash(strings.Join(r.V.Labels, ", ")))
					}
				}
				if slices.ContainsFunc(values(p.Items), func(r shape.Resource) bool { return len(r.Trackers) > 0 }) {
					header = append(header, "TRACKERS")
					for i, r := range p.Items {
						table[i] = append(table[i], dash(truncate.FitRunes(strings.Join(r.V.Trackers, ", "), 50)))
					}
				}
				if err := opts.out.table(header, table); err != nil {
					return err
				}
				for _, r := range p.Items {
					opts.remark(daemon, &r.V, names[r.V.Name] > 1)
				}
				if p.NextCursor != nil {
					opts.out.say("there are more; --limit shows more at once")
				}
				if view != nil && view.Unhashed > 0 {
					opts.out.say("%s: %s", oneLine(daemon.Name), unhashedText(view.Unhashed))
				}
				if len(p.Items) == 0 && f.cursor == "" {
					opts.out.say("hint: %s; then try again with --refresh", hintReading)
				}
				if view != nil {
					opts.asOf(&view.CommittedAt)
				}
				return nil
			})
		},
	}
	fresh.add(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "continue from this cursor of an earlier list")
	cmd.Flags().BoolVar(&absent, "absent", false, "include resources that no longer exist")
	return cmd
}

// remark says what is wrong or odd about a resource, and where it lies if another has the same name.
func (o *options) remark(daemon shape.Named, r *shape.Resource, namesake bool) {
	arg := r.Name
	if namesake && !r.Absent && r.Root != "" {
		arg = r.ResourceID
		o.out.say("%s is %s in root %s", oneLine(arg), oneLine(strings.TrimPrefix(r.RelativeDir+"/"+r.Name, "/")), oneLine(r.Root))
	}
	switch {
	case r.Absent:
	case r.Problem != nil:
		o.out.say("%s: %s", oneLine(r.Name), oneLine(*r.Problem))
	case r.NotedCount > 0:
		o.out.say("%s has unusual entries (%d, of which %d cannot be transferred): `signalbox inventory tree %s %s --entries noted --refresh` names them",
			oneLine(r.Name), r.NotedCount, r.UncarriedCount, shellQuote(oneLine(daemon.Name)), shellQuote(oneLine(arg)))
	}
}

// resourceView tells how fresh a daemon's list of resources is; nil: it never gave one.
func resourceView(ctx context.Context, c *client, path string) (*shape.InventoryView, error) {
	var p shape.ResourcePage
	err := c.get(ctx, path, bind.Values(shape.ResourcesQuery{Limit: 1}), &p)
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

func newInventoryStorageCommand(opts *options) *cobra.Command {
	var fresh freshness
	cmd := &cobra.Command{
		Use:   "storage DAEMON",
		Short: "List the directories that a daemon works in, with their free space",
		Example: `  signalbox inventory storage nas
  signalbox inventory storage nas --refresh --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeDaemons()),
		RunE: runList(opts, listing[shape.Storage]{
			fetch: func(cmd *cobra.Command, args []string) (*page[shape.Storage], error) {
				c, daemon, err := opts.archiveClient(cmd.Context(), kindDaemon, args[0])
				if err != nil {
					return nil, err
				}
				return onePage(opts.storage(cmd.Context(), c, daemon, &fresh))
			},
			show: opts.storageTable,
		}),
	}
	fresh.add(cmd)
	return cmd
}

// storage reads the roots of a daemon, and asks it when none are known.
func (o *options) storage(ctx context.Context, c *client, daemon shape.Named, fresh *freshness) (rows []record[shape.Storage], err error) {
	ask := shape.InventoryRequest{Scope: "storage"}
	if err := fresh.ask(ctx, o, c, daemon, ask); err != nil {
		return nil, err
	}
	path := apiPath("daemons", daemon.ID, "storage")
	if err := c.get(ctx, path, nil, &rows); err != nil || len(rows) > 0 || fresh.refresh {
		return rows, err
	}
	if _, err := o.askInventory(ctx, c, daemon, ask, fresh.wait); err != nil {
		return nil, err
	}
	return rows, c.get(ctx, path, nil, &rows)
}

func (o *options) storageTable(rows []shape.Storage) error {
	table := make([][]string, 0, len(rows))
	for _, s := range rows {
		state := "writable"
		switch {
		case s.Error != nil:
			state = s.Error.String()
		case !s.Writable:
			state = "read only"
		}
		table = append(table, []string{s.RootID, s.Kind, sizeText(s.FreeBytes), sizeText(s.TotalBytes), dash(strings.Join(s.SameFilesystemAs, ", ")), state,
			o.out.when(&s.SeenAt)})
	}
	return o.out.table([]string{"ROOT", "FOR", "FREE", "TOTAL", "SAME FILE SYSTEM AS", "STATE", "AS OF"}, table)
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
