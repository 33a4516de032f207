package admin

import (
	"context"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/commands/demo"
)

// NewDemoCommand returns `signalbox demo`.
func NewDemoCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "demo",
		Short: "Try Signalbox on a throw-away server with sample data",
		Long: `Run a throw-away server on a free loopback port and print its sign-in link. Simulated workers run and fail tasks, a
scripted agent proposes a retry in a room, and on Linux two archive daemons hold a copy with one corrupt file.

The demo ignores configuration files, SIGNALBOX_* variables and an installed service. It keeps its data in a temporary
directory, which it removes when you press Ctrl-C.`,
		Example: `  signalbox demo`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, flag := range []string{"config", "data-dir", "server", "api-key", "api-key-file", "ca-file", "project"} {
				if cmd.Flags().Changed(flag) {
					return cli.Usagef("--%s: the demo runs its own server in a temporary directory; leave this flag out", flag)
				}
			}
			return runDemo(cmd.Context(), opts)
		},
	}
}

func runDemo(ctx context.Context, opts *cli.Options) error {
	stoppers := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		stoppers = append(stoppers, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, stoppers...)
	defer stop()
	// A closed output must not end the process before it has removed its data.
	_, restorePipe := signal.NotifyContext(ctx, syscall.SIGPIPE)
	defer restorePipe()
	opts.Out.Say("Starting the demo…")
	err := demo.Run(ctx, demo.Options{
		Schema:  opts.Assets.Schema,
		Version: cli.ReadVersion(opts.Assets.Version).Version,
		Archive: opts.GOOS == "linux",
		Command: func(dir string) string { return demoCommandLine(opts, dir) },
		Ready: func(info demo.Info) error {
			return opts.Print(cli.Doc("demo", info), func() error {
				_, err := io.WriteString(opts.Stdio.Out, info.Greeting(cli.TunnelTo(info.URL, false)))
				return err
			})
		},
	})
	if err == nil {
		opts.Out.Say("The demo's data is deleted. For a server of your own, run: %s serve", cli.ProgramName())
	}
	return err
}

// demoCommandLine reaches the demo from another terminal, which has the same environment but may be in another directory.
func demoCommandLine(opts *cli.Options, dir string) string {
	program := cli.ProgramName()
	if path, err := exec.LookPath(program); err == nil && path == program { // not found through PATH
		program = cli.Absolute(path)
	}
	line := cli.ShellQuote(program) + " --data-dir " + cli.ShellQuote(dir)
	for _, name := range []string{"SIGNALBOX_CONFIG", "SIGNALBOX_PROJECT"} { // --data-dir overrides the others
		if opts.Stdio.Getenv(name) != "" {
			line = name + "= " + line
		}
	}
	return line
}
