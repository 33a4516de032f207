package local

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
)

func daemonSocket(c *daemonconfig.Config) string {
	return filepath.Join(c.DataDir, daemonhost.SocketFile)
}

func newDaemonCheckCommand(opts *cli.Options, flag *string) *cobra.Command {
	var offline bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check the daemon's configuration, roots, token file and server connection; exit code 1 when something is wrong",
		Long: `Check everything a daemon needs before it runs: the configuration file, the token file and its mode, every root (owner, space,
what its file system can do), shared outboxes, the key and the port for routes, and whether the server responds. The token
itself is not sent, but a running daemon is asked whether the server accepts it. Roots that were never used are not marked.

It runs a test job: a few small files are copied, verified and evicted in scratch directories of the roots, by the code that runs
real jobs, and removed again.

With a torrent client it tests the password, the version and the path map, and warns of an incomplete folder and of automatic
management. To test a path it briefly writes a small file there.`,
		Example: `  signalbox daemon check --config nas.toml
  signalbox daemon check --config nas.toml --offline --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := loadDaemonConfigs(opts, *flag)
			if err != nil {
				return err
			}
			var findings []daemonhost.Finding
			for _, c := range all {
				for _, f := range inspectDaemon(cmd.Context(), c, offline) {
					if dir, _ := daemonhost.DirectoryOf(c); len(all) > 1 {
						f.Subject = dir.Path + ": " + f.Subject
					}
					findings = append(findings, f)
				}
			}
			return showDaemonCheck(opts, findings)
		},
	}
	cmd.Flags().BoolVar(&offline, "offline", false, "do not contact the server or the torrent client")
	return cmd
}

func inspectDaemon(ctx context.Context, c *daemonconfig.Config, offline bool) []daemonhost.Finding {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	findings := daemonhost.Inspect(ctx, c, !offline)
	if !offline {
		findings = append(findings, inspectConnection(ctx, c)...)
	}
	return findings
}

// inspectConnection asks the running daemon, because only that has presented the token. It finds nothing if none runs.
func inspectConnection(ctx context.Context, c *daemonconfig.Config) []daemonhost.Finding {
	s, err := daemonhost.ReadStatus(ctx, daemonSocket(c))
	f := daemonhost.Finding{Subject: "connection", OK: true}
	switch {
	case errors.Is(err, daemonhost.ErrNotRunning):
		return nil
	case err != nil:
		f.Warning, f.Text = true, "the running daemon cannot be asked: "+err.Error()
	case s.Connection == string(daemon.Registered):
		f.Text = "the daemon runs, and the server has accepted it"
	case s.Mismatch != "":
		f.OK, f.Text = false, s.Mismatch
	case s.Refusal != "":
		f.OK, f.Text = false, "the server refuses this daemon: "+s.Refusal+"; for what to do, run `signalbox status` on the server"
	default:
		f.Warning, f.Text = true, "the daemon runs, but is not connected; it tries again within a minute"
	}
	return []daemonhost.Finding{f}
}

func showDaemonCheck(o *cli.Options, list []daemonhost.Finding) error {
	bad := 0
	for _, f := range list {
		if !f.OK {
			bad++
		}
	}
	err := o.Print(cli.Doc("ok", bad == 0).With("findings", list), func() error {
		rows := make([][]string, 0, len(list))
		for _, f := range list {
			mark := "ok"
			if !f.OK {
				mark = "WRONG"
			} else if f.Warning {
				mark = "warning"
			}
			rows = append(rows, []string{mark, f.Subject, f.Text})
		}
		return o.Out.Table(nil, rows)
	})
	if err != nil {
		return err
	}
	if bad > 0 {
		return cli.Exitf(cli.ExitFailed, "%s to fix", human.Plural(bad, "finding", "findings"))
	}
	return nil
}
