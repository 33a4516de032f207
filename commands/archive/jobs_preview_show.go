package archive

import (
	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newJobsPreviewShowCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	cmd := &cobra.Command{
		Use:   "show PREVIEW",
		Short: "Show an earlier preview with its plan for every file",
		Long: `Show an earlier preview with its plan for every file. The daemons are not queried again, so this also works after
the job has started. Use the full id, which jobs preview and jobs show print. Unused previews are kept for 30 days.`,
		Example: `  signalbox jobs preview show 8e3de780-fab3-41f0-ace4-82794e6d850b
  signalbox jobs preview show 8e3de780-fab3-41f0-ace4-82794e6d850b --limit 500 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			id, err := uuid.Parse(args[0])
			if err != nil {
				return cli.Usagef("PREVIEW: %q is not the full id of a preview; `jobs show` prints that of a job", args[0])
			}
			ctx := cmd.Context()
			c := opts.Client()
			var v cli.Record[shape.Preview]
			if err := c.Get(ctx, cli.APIPath("job-previews", id.String()), nil, &v); err != nil {
				return err
			}
			query := bind.Values(shape.PreviewFilesQuery{Cursor: shape.IndexCursor(f.Cursor)})
			files, next, err := cli.List[shape.PlannedFile](ctx, c, cli.APIPath("job-previews", id.String(), "files"), query, f.Limit)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("preview", v).With("files", files).With("next_cursor", next), func() error {
				if len(files) > 0 {
					if err := plannedTable(opts, files); err != nil {
						return err
					}
					opts.Out.Text("")
				}
				head := [][2]string{{"preview", v.V.ID}, {"operation", v.V.Operation}, {"state", v.V.State}, {"made", opts.Out.When(&v.V.CreatedAt)},
					{"job", cli.Text(v.V.JobID)}, {"error", v.V.Error.String()}}
				if err := previewFacts(opts, head, &v.V); err != nil {
					return err
				}
				if next != nil {
					opts.Out.Say("there are more files; --cursor %s continues after these, --limit shows more at once", *next)
				}
				return nil
			})
		},
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list: the index of a file")
	return cmd
}
