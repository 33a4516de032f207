package queues

import (
	"io"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

func newWorkersModuleCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "module",
		Short: "Print the Python module for Celery workers",
		Long: `Print the Python module for Celery workers and beat. This needs no server.

Save it beside your application, and add "import signalbox_celery" where you define the Celery app, or to Django's settings.`,
		Example: `  signalbox workers module > signalbox_celery.py`,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(opts.Stdio.Out, opts.Assets.CeleryModule)
			return err
		},
	}
}
