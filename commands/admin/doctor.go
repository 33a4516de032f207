package admin

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api/agentenv"
	"signalbox/transport/doctorapi"
	"signalbox/transport/doctorclient"
)

// NewDoctorCommand builds `signalbox doctor`.
func NewDoctorCommand(opts *cli.Options) *cobra.Command {
	var (
		envFile string
		slow    bool
	)
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the server's machine or the connection to it",
		Long: `Diagnose problems and suggest fixes. It changes nothing.

On the server's machine it checks the data directory, disk, clock, limits, ports and certificate, whether or not the server
runs. With --env-file or --server, or where Z4J_BRAIN_URL is set, it tests the connection from this machine to the server instead: DNS,
TLS, the clocks and the proxy. That takes an agent's token or any API key, and uploads 41 MiB.

Exit code 0 when nothing is wrong, 8 for warnings, 1 for problems, 4 when the credential is refused, 6 when the server is
unreachable.`,
		Example: `  signalbox doctor
  signalbox doctor --env-file web-1.env --slow
  signalbox doctor --server https://signalbox.example.com --api-key-file ci.key --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			way, err := findWay(opts, envFile)
			var report doctor.Report
			switch {
			case err != nil:
			case way != nil:
				if way.Slow = slow; slow {
					opts.Out.Say("keeping a connection idle for %s", doctor.Seconds(doctorclient.Silence))
				}
				report, err = doctorclient.Examine(cmd.Context(), *way)
			case slow:
				err = cli.Usagef("--slow tests the connection to a server: give --env-file or --server")
			default:
				report, err = examineMachine(cmd.Context(), opts)
			}
			if len(report) == 0 || cmd.Context().Err() != nil {
				return cmp.Or(cmd.Context().Err(), err)
			}
			return cmp.Or(showChecks(opts, report), doctorExit(report, err))
		},
	}
	cmd.Flags().StringVar(&envFile, "env-file", "", "an agent's env file, as agents create writes it: test the connection from here to its server")
	cmd.Flags().BoolVar(&slow, "slow", false, "also stay idle for 75 s, to find a proxy that cuts idle connections")
	return cmd
}

// findWay returns the way to examine, or nil when this machine is meant.
func findWay(o *cli.Options, envFile string) (*doctorclient.Options, error) {
	local := o.DataDir != "" || o.ConfigFile != ""
	if envFile != "" && local || o.Server != "" && o.DataDir != "" {
		return nil, cli.Usagef("--env-file and --server test the connection to a server, --data-dir and --config its machine: give one kind")
	}
	agent := o.Stdio
	if envFile != "" {
		text, err := cli.ReadTextFile("--env-file", envFile, cli.MaxSecretFile)
		if err != nil {
			return nil, err
		}
		file := cli.Stdio{Env: agentenv.Parse(text)}
		if file.Getenv("Z4J_TOKEN") == "" || o.Server == "" && file.Getenv("Z4J_BRAIN_URL") == "" {
			return nil, cli.Usagef("--env-file: %s must set Z4J_BRAIN_URL and Z4J_TOKEN", envFile)
		}
		agent.Env = slices.Concat(agent.Env, file.Env)
	}
	origin, address := "Z4J_BRAIN_URL", agent.Getenv("Z4J_BRAIN_URL")
	switch server := o.Stdio.Getenv("SIGNALBOX_SERVER"); {
	case o.Server != "":
		origin, address = "--server", o.Server
	case envFile != "":
	case local, server == "" && address == "":
		return nil, nil
	case server != "":
		origin, address = "SIGNALBOX_SERVER", server
	}
	base, err := cli.ParseServer(address)
	if err != nil {
		return nil, cli.Usagef("%s: %w", origin, err)
	}
	way := &doctorclient.Options{URL: base, Timeout: o.RequestTimeout, Clock: toldTime{clock.System(), o.Now}, Proxy: http.ProxyFromEnvironment}
	token := ""
	// A key that merely stands in the environment is not meant for the address of an agent.
	if o.APIKey != "" || o.APIKeyFile != "" || envFile == "" && origin != "Z4J_BRAIN_URL" {
		token, err = o.FindAPIKey()
	}
	if err == nil && token == "" {
		if agent.Getenv("Z4J_TOKEN") == "" {
			return nil, &cli.ExitError{Code: cli.ExitAuth, Msg: "no credential given",
				Hint: "give an agent's env file with --env-file, or an API key with --api-key-file"}
		}
		token, err = cli.CleanAPIKey("Z4J_TOKEN", agent.Getenv("Z4J_TOKEN"))
		way.Agent, way.LongPoll = true, agent.Getenv("Z4J_TRANSPORT") == "longpoll"
	}
	if err != nil {
		return nil, err
	}
	if !way.Agent && base.Scheme == "http" && !loopback.Is(base.Hostname()) {
		o.Out.Say("warning: sending the API key to %s without TLS", base.Host)
	}
	way.Token = secret.NewText(token)
	way.Roots, err = agentRoots(o, agent, way.Agent)
	return way, err
}

// toldTime is a clock that shows the time of the command line.
type toldTime struct {
	clock.Clock
	now func() time.Time
}

// Now implements clock.Clock.
func (c toldTime) Now() time.Time { return c.now().UTC() }

// agentRoots are the authorities that Python would trust in the agent's environment; nil are the system's. An agent knows nothing
// of SIGNALBOX_CA_FILE, so for one that counts only as a flag.
func agentRoots(o *cli.Options, agent cli.Stdio, isAgent bool) (*x509.CertPool, error) {
	if o.CAFile != "" {
		return cli.ReadAuthorities(o.CAFile)
	}
	if file := o.Stdio.Getenv("SIGNALBOX_CA_FILE"); file != "" && !isAgent {
		return cli.ReadAuthorities(file)
	}
	name, files := "SSL_CERT_FILE", []string{agent.Getenv("SSL_CERT_FILE")}
	if files[0] == "" {
		name, files = "SSL_CERT_DIR", nil
		for _, dir := range filepath.SplitList(agent.Getenv(name)) {
			hashed, _ := filepath.Glob(filepath.Join(dir, "????????.[0-9]")) // OpenSSL finds no others
			files = append(files, hashed...)
		}
	}
	if agent.Getenv(name) == "" {
		return nil, nil
	}
	pool, found := x509.NewCertPool(), false
	for _, file := range files {
		pem, err := input.ReadPEM(file)
		if err != nil && len(files) == 1 {
			return nil, cli.Usagef("%s: %w", name, err)
		}
		found = pool.AppendCertsFromPEM(pem) || found
	}
	if !found {
		return nil, cli.Usagef("%s: %s holds no certificate that an agent would find", name, agent.Getenv(name))
	}
	return pool, nil
}

// examineMachine asks the server, and looks by itself when that does not answer.
func examineMachine(ctx context.Context, o *cli.Options) (doctor.Report, error) {
	c, err := o.SocketClient()
	if err != nil {
		return nil, err
	}
	var report doctor.Report
	if askErr := c.Get(ctx, strings.TrimPrefix(doctorapi.MachinePath, cli.APIPrefix), nil, &report); askErr != nil {
		cfg, _, _, err := o.LoadConfig(nil)
		if err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		machine := server.LookAtMachine(ctx, cfg, o.Now())
		report = append(doctor.Report{silentServer(askErr, machine)}, machine.Judge()...)
	}
	// Asked here, because the sandbox of the service forbids it.
	return append(report, doctor.OwnClock(doctor.ClockError())), nil
}

// silentServer says why the server has not examined its machine itself.
func silentServer(err error, m doctor.Machine) doctor.Result {
	var refused *cli.APIError
	switch {
	case errors.Is(err, os.ErrPermission):
		return doctor.Server.Is(doctor.Warning, "This user may not ask the server: %v.", err).Do("Run this as the server's user, or as root.")
	case errors.As(err, &refused), errors.Is(err, cli.ErrAnswerTimeout):
		return doctor.Server.Is(doctor.Problem, "The server runs, but does not respond: %v.", err).Do("Check its log, and restart it.")
	case len(m.Owned) == 0:
		return doctor.Server.Is(doctor.Note, "No server runs here, and %s is not there yet.", m.Dir).Do("If you meant another, give `--data-dir` or `--config`.")
	}
	return doctor.Server.Is(doctor.Note, "No server answers for %s.", m.Dir).Do("If it does not start, `signalbox config check` has the details.")
}

func showChecks(o *cli.Options, report doctor.Report) error {
	doc := cli.Doc("ok", report.Count(doctor.Warning)+report.Count(doctor.Problem) == 0).With("checks", report)
	return o.Print(doc, func() error {
		var rows [][]string
		for _, r := range report {
			rows = append(rows, []string{string(r.Level), string(r.Check), r.Found})
			if r.Remedy != "" {
				rows = append(rows, []string{"", "", r.Remedy})
			}
		}
		return o.Out.Table(nil, rows)
	})
}

// doctorExit is the exit code of a report; stopped says why the examination ended early.
func doctorExit(report doctor.Report, stopped error) error {
	found := fmt.Sprintf("problems: %d, warnings: %d", report.Count(doctor.Problem), report.Count(doctor.Warning))
	switch {
	case errors.Is(stopped, doctorclient.ErrUnreachable):
		return cli.Exitf(cli.ExitUnreachable, "%v", stopped)
	case errors.Is(stopped, doctorclient.ErrRefused):
		return cli.Exitf(cli.ExitAuth, "%v", stopped)
	case report.Count(doctor.Problem) > 0:
		return cli.Exitf(cli.ExitFailed, "%s", found)
	case report.Count(doctor.Warning) > 0:
		return cli.Exitf(cli.ExitDegraded, "%s", found)
	}
	return stopped
}
