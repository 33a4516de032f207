package commands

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
	"signalbox/transport/api/agentenv"
	"signalbox/transport/doctorapi"
	"signalbox/transport/doctorclient"
)

func newDoctorCommand(opts *options) *cobra.Command {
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
			way, err := opts.findWay(envFile)
			var report doctor.Report
			switch {
			case err != nil:
			case way != nil:
				if way.Slow = slow; slow {
					opts.out.say("keeping a connection idle for %s", doctor.Seconds(doctorclient.Silence))
				}
				report, err = doctorclient.Examine(cmd.Context(), *way)
			case slow:
				err = usagef("--slow tests the connection to a server: give --env-file or --server")
			default:
				report, err = opts.examineMachine(cmd.Context())
			}
			if len(report) == 0 || cmd.Context().Err() != nil {
				return cmp.Or(cmd.Context().Err(), err)
			}
			return cmp.Or(opts.showChecks(report), doctorExit(report, err))
		},
	}
	cmd.Flags().StringVar(&envFile, "env-file", "", "an agent's env file, as agents create writes it: test the connection from here to its server")
	cmd.Flags().BoolVar(&slow, "slow", false, "also stay idle for 75 s, to find a proxy that cuts idle connections")
	return cmd
}

// findWay returns the way to examine, or nil when this machine is meant.
func (o *options) findWay(envFile string) (*doctorclient.Options, error) {
	local := o.dataDir != "" || o.configFile != ""
	if envFile != "" && local || o.server != "" && o.dataDir != "" {
		return nil, usagef("--env-file and --server test the connection to a server, --data-dir and --config its machine: give one kind")
	}
	agent := o.stdio
	if envFile != "" {
		text, err := readTextFile("--env-file", envFile, maxSecretFile)
		if err != nil {
			return nil, err
		}
		file := Stdio{Env: agentenv.Parse(text)}
		if file.env("Z4J_TOKEN") == "" || o.server == "" && file.env("Z4J_BRAIN_URL") == "" {
			return nil, usagef("--env-file: %s must set Z4J_BRAIN_URL and Z4J_TOKEN", envFile)
		}
		agent.Env = slices.Concat(agent.Env, file.Env)
	}
	origin, address := "Z4J_BRAIN_URL", agent.env("Z4J_BRAIN_URL")
	switch server := o.stdio.env("SIGNALBOX_SERVER"); {
	case o.server != "":
		origin, address = "--server", o.server
	case envFile != "":
	case local, server == "" && address == "":
		return nil, nil
	case server != "":
		origin, address = "SIGNALBOX_SERVER", server
	}
	base, err := parseServer(address)
	if err != nil {
		return nil, usagef("%s: %w", origin, err)
	}
	way := &doctorclient.Options{URL: base, Timeout: o.requestTimeout, Clock: toldTime{clock.System(), o.now}, Proxy: http.ProxyFromEnvironment}
	token := ""
	// A key that merely stands in the environment is not meant for the address of an agent.
	if o.apiKey != "" || o.apiKeyFile != "" || envFile == "" && origin != "Z4J_BRAIN_URL" {
		token, err = o.findAPIKey()
	}
	if err == nil && token == "" {
		if agent.env("Z4J_TOKEN") == "" {
			return nil, &exitError{code: ExitAuth, msg: "no credential given", hint: "give an agent's env file with --env-file, or an API key with --api-key-file"}
		}
		token, err = cleanAPIKey("Z4J_TOKEN", agent.env("Z4J_TOKEN"))
		way.Agent, way.LongPoll = true, agent.env("Z4J_TRANSPORT") == "longpoll"
	}
	if err != nil {
		return nil, err
	}
	if !way.Agent && base.Scheme == "http" && !loopback.Is(base.Hostname()) {
		o.out.say("warning: sending the API key to %s without TLS", base.Host)
	}
	way.Token = secret.NewText(token)
	way.Roots, err = o.agentRoots(agent, way.Agent)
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
func (o *options) agentRoots(agent Stdio, isAgent bool) (*x509.CertPool, error) {
	if o.caFile != "" {
		return readAuthorities(o.caFile)
	}
	if file := o.stdio.env("SIGNALBOX_CA_FILE"); file != "" && !isAgent {
		return readAuthorities(file)
	}
	name, files := "SSL_CERT_FILE", []string{agent.env("SSL_CERT_FILE")}
	if files[0] == "" {
		name, files = "SSL_CERT_DIR", nil
		for _, dir := range filepath.SplitList(agent.env(name)) {
			hashed, _ := filepath.Glob(filepath.Join(dir, "????????.[0-9]")) // OpenSSL finds no others
			files = append(files, hashed...)
		}
	}
	if agent.env(name) == "" {
		return nil, nil
	}
	pool, found := x509.NewCertPool(), false
	for _, file := range files {
		pem, err := input.ReadPEM(file)
		if err != nil && len(files) == 1 {
			return nil, usagef("%s: %w", name, err)
		}
		found = pool.AppendCertsFromPEM(pem) || found
	}
	if !found {
		return nil, usagef("%s: %s holds no certificate that an agent would find", name, agent.env(name))
	}
	return pool, nil
}

// examineMachine asks the server, and looks by itself when that does not answer.
func (o *options) examineMachine(ctx context.Context) (doctor.Report, error) {
	c, err := o.newSocketClient()
	if err != nil {
		return nil, err
	}
	var report doctor.Report
	if askErr := c.get(ctx, strings.TrimPrefix(doctorapi.MachinePath, apiPrefix), nil, &report); askErr != nil {
		cfg, _, _, err := o.loadConfig(nil)
		if err != nil {
			return nil, &usageError{err: err}
		}
		machine := server.LookAtMachine(ctx, cfg, o.now())
		report = append(doctor.Report{silentServer(askErr, machine)}, machine.Judge()...)
	}
	// Asked here, because the sandbox of the service forbids it.
	return append(report, doctor.OwnClock(doctor.ClockError())), nil
}

// silentServer says why the server has not examined its machine itself.
func silentServer(err error, m doctor.Machine) doctor.Result {
	var refused *apiError
	switch {
	case errors.Is(err, os.ErrPermission):
		return doctor.Server.Is(doctor.Warning, "This user may not ask the server: %v.", err).Do("Run this as the server's user, or as root.")
	case errors.As(err, &refused) && refused.status == http.StatusNotFound:
		return doctor.Server.Is(doctor.Note, "The server that runs is older than this program.").Do("Restart it to finish the upgrade.")
	case refused != nil, errors.Is(err, errAnswerTimeout):
		return doctor.Server.Is(doctor.Problem, "The server runs, but does not respond: %v.", err).Do("Check its log, and restart it.")
	case len(m.Owned) == 0:
		return doctor.Server.Is(doctor.Note, "No server runs here, and %s is not there yet.", m.Dir).Do("If you meant another, give `--data-dir` or `--config`.")
	}
	return doctor.Server.Is(doctor.Note, "No server answers for %s.", m.Dir).Do("If it does not start, `signalbox config check` has the details.")
}

func (o *options) showChecks(report doctor.Report) error {
	doc := newDoc("ok", report.Count(doctor.Warning)+report.Count(doctor.Problem) == 0).with("checks", report)
	return o.print(doc, func() error {
		var rows [][]string
		for _, r := range report {
			rows = append(rows, []string{string(r.Level), string(r.Check), r.Found})
			if r.Remedy != "" {
				rows = append(rows, []string{"", "", r.Remedy})
			}
		}
		return o.out.table(nil, rows)
	})
}

// doctorExit is the exit code of a report; stopped says why the examination ended early.
func doctorExit(report doctor.Report, stopped error) error {
	found := fmt.Sprintf("problems: %d, warnings: %d", report.Count(doctor.Problem), report.Count(doctor.Warning))
	switch {
	case errors.Is(stopped, doctorclient.ErrUnreachable):
		return exitf(ExitUnreachable, "%v", stopped)
	case errors.Is(stopped, doctorclient.ErrRefused):
		return exitf(ExitAuth, "%v", stopped)
	case report.Count(doctor.Problem) > 0:
		return exitf(ExitFailed, "%s", found)
	case report.Count(doctor.Warning) > 0:
		return exitf(ExitDegraded, "%s", found)
	}
	return stopped
}
