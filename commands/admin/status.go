package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
	"signalbox/transport/certs"
)

// NewStatusCommand builds `signalbox status`.
func NewStatusCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the server's status; exit code 8 when it is degraded",
		Long: `Show what needs attention: first outages, such as data at risk, held work and whatever is offline, then the five failure
groups with the most failures in the last 24 hours. What is and is not watched follows, then each project and the server.
Problems leave the exit code at 0; it is 8 when the server is not ready, holds task events back, or has a damaged database.`,
		Example: `  signalbox status
  signalbox status --server https://signalbox.example.com --api-key-file admin.key --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("project") {
				opts.Out.Say("note: status covers all projects, so --project has no effect")
			}
			c := opts.Client()
			var s cli.Record[shape.Status]
			if err := c.Get(cmd.Context(), "/status", nil, &s); err != nil {
				return err
			}
			first, err := heldOfStatus(cmd.Context(), c, s.V)
			if err != nil {
				return err
			}
			doc := cli.Doc("status", s)
			if first.Total > 0 {
				doc = doc.With("held", first)
			}
			err = opts.Print(doc, func() error {
				return errors.Join(showProblems(opts, s.V), showStatusHeld(opts, first), showCoverage(opts, s.V), showHealth(opts, s.V.Projects),
					showServer(opts, s.V, archiveLine(cmd.Context(), opts, c)))
			})
			if err != nil {
				return err
			}
			if len(s.V.Degraded) > 0 {
				return cli.Exitf(cli.ExitDegraded, "degraded: %s", cli.OneLine(strings.Join(s.V.Degraded, "; ")))
			}
			return nil
		},
	}
}

func showServer(o *cli.Options, s shape.Status, archive string) error {
	space, forecast, history := diskFacts(s)
	backups := backupLine(o, s.Backup)
	if s.Offsite != nil && s.Offsite.Stopped {
		backups = "stopped"
	}
	mode := ""
	if s.Rehearsal {
		mode = "rehearsal: a read-only copy that runs and sends nothing"
	}
	o.Out.Text("")
	return o.Out.Facts([2]string{"mode", mode},
		[2]string{"version", s.Version}, [2]string{"started", o.Out.When(&s.StartedAt)}, [2]string{"epoch", s.Epoch},
		[2]string{"database", fmt.Sprintf("%s, %s and %s of WAL, schema %d", s.Store.Path, cli.BytesText(s.Store.SizeBytes),
			cli.BytesText(s.Store.WALBytes), s.Store.SchemaVersion)},
		space, forecast, history,
		[2]string{"certificate", certificateFacts(o, s.Certificates)},
		[2]string{"backups", backups}, [2]string{"off-site", offsiteLine(o, s.Offsite)},
		[2]string{"replica", replicaLine(s.Recovery)},
		[2]string{"backup disk", backupAdvice(s.Recovery)}, [2]string{"recovery kit", kitLine(o, s.Recovery)},
		[2]string{"task sessions", fmt.Sprintf("%d WebSocket, %d long-poll", s.Sessions.WS, s.Sessions.LongPoll)},
		[2]string{"task agents", fmt.Sprintf("%d of %d online", s.Agents.Online, s.Agents.Total)},
		[2]string{"commands", fmt.Sprintf("%d pending, %d dispatched", s.Commands.Pending, s.Commands.Dispatched)},
		[2]string{"rooms", roomFigures(s)}, [2]string{"room agents", roomLines(s)}, [2]string{"archive", archive})
}

// archiveLine says how much content is safe; "" if there is none, or the caller may not know.
func archiveLine(ctx context.Context, o *cli.Options, c *cli.Client) string {
	var t shape.ContentTotals
	if c.Get(ctx, "/copies", bind.Values(shape.CopiesQuery{Limit: 1}), &t) != nil || t.Wanted() == 0 {
		return ""
	}
	line := fmt.Sprintf("%d of %d safe, as of %s", t.Counts["safe"], t.Wanted()+t.Unhashed, o.Out.Relative(t.AsOf()))
	for _, d := range t.Unasked {
		line += "; " + cli.OneLine(d.Name) + " cannot be asked"
	}
	return line
}

// roomFigures are the rooms and what their files take; "" of a server that does not tell it.
func roomFigures(s shape.Status) string {
	if s.Rooms == nil {
		return ""
	}
	return fmt.Sprintf("%d, files of %s", s.Rooms.Rooms, cli.BytesText(s.Rooms.MediaBytes))
}

// roomLines are the room agents and their connections; "" of a server that does not tell them.
func roomLines(s shape.Status) string {
	if s.Rooms == nil {
		return ""
	}
	parts := []string{fmt.Sprintf("%d of %d connected", s.Rooms.Agents.Connected, s.Rooms.Agents.Total)}
	for _, over := range slices.Sorted(maps.Keys(s.Rooms.Attached)) {
		if n := s.Rooms.Attached[over]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d over %s", n, cli.OneLine(over)))
		}
	}
	return strings.Join(append(parts, fmt.Sprintf("%d detached", s.Rooms.Detached)), ", ")
}

// NewHealthcheckCommand builds `signalbox healthcheck`.
func NewHealthcheckCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "healthcheck",
		Short: "Check whether the server is ready; for container health checks",
		Long: `Query the server's readiness endpoint. It needs no API key. The address is --server, else the admin socket, else the
main listener named in addresses.json of the data directory.

Exit code 0 when ready, 8 when it responds but is not ready, 6 when it is unreachable.`,
		Example: `  signalbox healthcheck
  signalbox healthcheck --server http://127.0.0.1:7700 --request-timeout 3s
  HEALTHCHECK CMD ["signalbox", "healthcheck", "--data-dir", "/data"]`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := askReady(opts, cmd)
			var unready *cli.APIError
			if err != nil && !errors.As(err, &unready) {
				return err
			}
			status, reason := answer.Status, ""
			if unready != nil {
				status, reason = "unready", unready.Fault.Msg
			}
			doc := cli.Doc("status", status).With("reason", cli.OrNull(reason))
			err = opts.Print(doc, opts.Out.Line("%s", cli.OneLine(strings.TrimSpace(status+" "+reason))))
			if err != nil {
				return err
			}
			if unready != nil {
				return cli.Exitf(cli.ExitDegraded, "not ready: %s", cli.OneLine(reason))
			}
			return nil
		},
	}
}

type readyAnswer struct {
	Status string `json:"status"`
	Reason string `json:"reason"`
}

// askReady tries the socket first and then the TCP address: a container's check may run as a user that may not open the
// socket.
func askReady(o *cli.Options, cmd *cobra.Command) (readyAnswer, error) {
	var answer readyAnswer
	c := o.Client()
	c.Token = "" // readiness is public, and a rejected key is no news about it
	err := c.Get(cmd.Context(), "/health/ready", nil, &answer)
	var unreachable *cli.UnreachableError
	if !errors.As(err, &unreachable) || strings.HasPrefix(c.Target, "http") {
		return answer, err
	}
	address, addressErr := o.ReadAddress()
	if addressErr != nil {
		return answer, err
	}
	if cfg, err := o.LocalConfig(); err == nil && o.AuthorityFile() == "" {
		if bundle := server.AuthorityPlace(cfg).Path(certs.BundleFile); cli.Exists(bundle) {
			o.CAFile = bundle
		}
	}
	remote, remoteErr := o.RemoteClient("addresses.json", address)
	if remoteErr != nil {
		return answer, remoteErr
	}
	remote.Token = ""
	return answer, remote.Get(cmd.Context(), "/health/ready", nil, &answer)
}
