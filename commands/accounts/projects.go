package accounts

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewProjectsCommand builds `signalbox projects`.
func NewProjectsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "projects",
		Short:   "Create, list, change and archive projects",
		Example: "  signalbox projects list",
	}
	cmd.AddCommand(newProjectsListCommand(opts), newProjectsShowCommand(opts), newProjectsCreateCommand(opts),
		newProjectsUpdateCommand(opts), newProjectsArchiveCommand(opts), newProjectsActivateCommand(opts))
	return cmd
}

func newProjectsListCommand(opts *cli.Options) *cobra.Command {
	var archived bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List projects",
		Example: `  signalbox projects list
  signalbox projects list --archived --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Project]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Project], error) {
				c := opts.Client()
				return cli.OnePage(cli.ListProjects(cmd.Context(), c, archived))
			},
			Header: []string{"SLUG", "NAME", "ENVIRONMENT", "STATE", "RETENTION", "CREATED", "ID"},
			Row: func(p shape.Project) []string {
				retention := fmt.Sprintf("%dd", p.KeptDays())
				if p.KeptDays() < p.RetentionDays {
					retention += " (capped by agent.event_retention_days)"
				}
				return []string{p.Slug, p.Name, p.Environment, projectState(p), retention, opts.Out.When(&p.CreatedAt), p.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&archived, "archived", false, "include archived projects")
	return cmd
}

func projectState(p shape.Project) string {
	if p.IsActive {
		return "active"
	}
	return "archived"
}

func newProjectsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show [SLUG]",
		Short: "Show one project",
		Example: `  signalbox projects show
  signalbox projects show payments --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompleteProjects()),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				opts.Project = args[0]
			}
			s := opts.Scope(cmd.Context())
			var p cli.Record[shape.Project]
			if err := s.Get(cmd.Context(), s.Path(), nil, &p); err != nil {
				return err
			}
			return showProject(opts, p)
		},
	}
}

func showProject(o *cli.Options, p cli.Record[shape.Project]) error {
	return o.Print(cli.Doc("project", p), func() error {
		return o.Out.Facts(
			[2]string{"slug", p.V.Slug}, [2]string{"name", p.V.Name}, [2]string{"id", p.V.ID},
			[2]string{"description", cli.Text(p.V.Description)}, [2]string{"environment", p.V.Environment},
			[2]string{"timezone", p.V.Timezone}, [2]string{"retention", fmt.Sprintf("%d days", p.V.KeptDays())},
			[2]string{"note", p.V.RetentionNote()},
			[2]string{"state", projectState(p.V)}, [2]string{"created", o.Out.When(&p.V.CreatedAt)},
			[2]string{"updated", o.Out.When(&p.V.UpdatedAt)})
	})
}

// projectFlags are the settable fields; only flags that were given are sent.
type projectFlags struct {
	name, description, environment, timezone string
	retentionDays                            int
}

func (f *projectFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.name, "name", "", "display name, 1 to 200 characters")
	cmd.Flags().StringVar(&f.description, "description", "", "description, up to 2000 characters")
	cmd.Flags().StringVar(&f.environment, "environment", "", "environment label, such as production or staging")
	cmd.Flags().StringVar(&f.timezone, "timezone", "", "IANA time zone, such as Europe/Oslo")
	cmd.Flags().IntVar(&f.retentionDays, "retention-days", 0, "days to keep events, 1 to 3650; the server's agent.event_retention_days caps it")
}

// patch has the fields whose flags were given.
func (f *projectFlags) patch(cmd *cobra.Command) (p shape.ProjectPatch) {
	if cmd.Flags().Changed("description") {
		p.Description = bind.Set(&f.description)
	}
	p.Name, p.Environment = cli.IfChanged(cmd, "name", f.name), cli.IfChanged(cmd, "environment", f.environment)
	p.Timezone, p.RetentionDays = cli.IfChanged(cmd, "timezone", f.timezone), cli.IfChanged(cmd, "retention-days", f.retentionDays)
	return p
}

func newProjectsCreateCommand(opts *cli.Options) *cobra.Command {
	var flags projectFlags
	cmd := &cobra.Command{
		Use:   "create SLUG",
		Short: "Create a project",
		Long:  "Create a project. The slug is 3 to 50 lowercase letters, digits and hyphens; agents name it in Z4J_PROJECT_ID.",
		Example: `  signalbox projects create payments
  signalbox projects create payments-staging --name "Payments (staging)" --environment staging --retention-days 7`,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := flags.patch(cmd)
			body := shape.NewProject{Slug: args[0], Name: cmp.Or(flags.name, args[0]), Description: given.Description.Value,
				Environment: flags.environment, Timezone: flags.timezone, RetentionDays: given.RetentionDays}
			c := opts.Client()
			var p cli.Record[shape.Project]
			if err := c.Post(cmd.Context(), "/projects", body, &p); err != nil {
				return err
			}
			return showProject(opts, p)
		},
	}
	flags.add(cmd)
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return projectTarget(opts, args[0]) })
	return cmd
}

func newProjectsUpdateCommand(opts *cli.Options) *cobra.Command {
	var flags projectFlags
	cmd := &cobra.Command{
		Use:               "update SLUG",
		Short:             "Change fields of a project",
		Example:           `  signalbox projects update payments --retention-days 14 --description "Card payments"`,
		ValidArgsFunction: cli.CompleteEach(opts.CompleteProjects()),
		RunE: func(cmd *cobra.Command, args []string) error {
			body := flags.patch(cmd)
			if body == (shape.ProjectPatch{}) {
				return cli.Usagef("nothing to change: give at least one of --name, --description, --environment, --timezone, --retention-days")
			}
			return patchProject(cmd.Context(), opts, args[0], body)
		},
	}
	flags.add(cmd)
	return cmd
}

func patchProject(ctx context.Context, o *cli.Options, slug string, body shape.ProjectPatch) error {
	c := o.Client()
	s := &cli.Scope{Client: c, Slug: slug}
	var p cli.Record[shape.Project]
	if err := s.Do(ctx, http.MethodPatch, s.Path(), nil, body, &p); err != nil {
		return err
	}
	return showProject(o, p)
}

func newProjectsArchiveCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "archive SLUG",
		Short: "Archive a project: its agents are refused until it is activated again",
		Example: `  signalbox projects archive payments-old --yes
  signalbox projects activate payments-old`,
		ValidArgsFunction: cli.CompleteEach(opts.CompleteProjects()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			if err := c.Err(); err != nil {
				return err
			}
			if err := confirm.Ask(opts, fmt.Sprintf("Archive project %s? Its agents are disconnected.", args[0])); err != nil {
				return err
			}
			s := &cli.Scope{Client: c, Slug: args[0]}
			if err := s.Do(cmd.Context(), http.MethodDelete, s.Path(), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("slug", args[0]).With("archived", true), opts.Out.Line("project %s archived", args[0]))
		},
	}
	confirm.Add(cmd)
	return cmd
}

func newProjectsActivateCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "activate SLUG",
		Short:   "Activate an archived project again",
		Example: "  signalbox projects activate payments-old",
		RunE: func(cmd *cobra.Command, args []string) error {
			return patchProject(cmd.Context(), opts, args[0], shape.ProjectPatch{IsActive: new(true)})
		},
	}
}
