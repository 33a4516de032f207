package admin

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/certs"
)

// NewTLSCommand builds `signalbox tls`.
func NewTLSCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tls",
		Short: "Show the server's certificates, and what clients need to trust its built-in CA",
		Long: `Show the certificates that the server has and when they expire. With server.tls = "internal" it also prints the lines that an
agent, a daemon and a browser need to trust the server's built-in CA.`,
		Example: `  signalbox tls
  signalbox tls init --name nas.lan
  signalbox tls bundle > signalbox-bundle.pem`,
		RunE: func(cmd *cobra.Command, _ []string) error { return showTLS(cmd.Context(), opts) },
	}
	cmd.AddCommand(newTLSInitCommand(opts),
		newTLSFileCommand(opts, "ca", "Print the certificate of the built-in CA, for daemons, browsers and --ca-file",
			func(ca []byte) []byte { return ca }),
		newTLSFileCommand(opts, "bundle", "Print the built-in CA and the public ones, for SSL_CERT_FILE of a worker", certs.Bundle))
	return cmd
}

func newTLSFileCommand(opts *cli.Options, name, short string, content func(ca []byte) []byte) *cobra.Command {
	return &cobra.Command{
		Use:     name,
		Short:   short,
		Example: "  signalbox tls " + name + " > signalbox-" + name + ".pem",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := findAuthority(cmd.Context(), opts)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("pem", string(content(ca))), func() error {
				return opts.Out.WriteLine([]byte(strings.TrimSpace(string(content(ca)))))
			})
		},
	}
}

func errNoAuthority() error {
	return &cli.ExitError{Code: cli.ExitNotFound, Msg: "the server has no built-in CA",
		Hint: "make one with `signalbox tls init`, or name another data directory with --data-dir"}
}

// findAuthority reads a local server's from its file, so that a new one can be handed out before the restart.
func findAuthority(ctx context.Context, o *cli.Options) (pem []byte, err error) {
	c := o.Client()
	if err := c.Err(); err != nil {
		return nil, err
	}
	if strings.HasPrefix(c.Target, "http") {
		var address shape.Address
		if err := c.Get(ctx, "/address", nil, &address); err != nil {
			return nil, err
		}
		if address.Authority == nil {
			return nil, errNoAuthority()
		}
		return []byte(address.Authority.PEM), nil
	}
	a, err := readAuthority(o)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoAuthority()
	} else if err != nil {
		return nil, err
	}
	return a.PEM(), nil
}

func readAuthority(o *cli.Options) (*certs.Authority, error) {
	cfg, err := o.LocalConfig()
	if err != nil {
		return nil, err
	}
	return server.AuthorityPlace(cfg).Read()
}

func showTLS(ctx context.Context, o *cli.Options) error {
	c := o.Client()
	var (
		status      shape.Status
		address     shape.Address
		unreachable *cli.UnreachableError
	)
	err := c.Get(ctx, "/status", nil, &status)
	if errors.As(err, &unreachable) && !strings.HasPrefix(c.Target, "http") {
		if a, readErr := readAuthority(o); readErr == nil {
			return showStoppedTLS(o, a)
		}
	}
	if err == nil {
		err = c.Get(ctx, "/address", nil, &address)
	}
	if err != nil {
		return err
	}
	return printTLS(o, status.Certificates, address.Authority)
}

// showStoppedTLS goes by the configuration that this process sees.
func showStoppedTLS(o *cli.Options, a *certs.Authority) error {
	cfg, _, _, err := o.LoadConfig(nil)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	o.Out.Say("The server is not running; the address below is from the configuration that this command sees.")
	hostname, _ := os.Hostname()
	s := &cfg.Server
	return printTLS(o, server.ShowCertificates([]certs.State{a.State(o.Now())}),
		server.DescribeAuthority(s, a, s.OwnNames(hostname), s.OwnURL(hostname, s.Listen)))
}

func printTLS(o *cli.Options, all []shape.Certificate, a *shape.Authority) error {
	return o.Print(cli.Doc("certificates", all).With("authority", a), func() error {
		if len(all) == 0 {
			o.Out.Text(`The server serves no TLS itself. It does with server.tls = "internal", server.acme_hosts or server.tls_cert_file.`)
			return nil
		}
		var rows [][]string
		for _, c := range all {
			rows = append(rows, []string{c.Source, o.Out.When(c.ExpiresAt), strings.Join(c.Names, ", ")})
		}
		if err := o.Out.Table([]string{"SOURCE", "EXPIRES", "NAMES"}, rows); err != nil {
			return err
		}
		for _, c := range all {
			if c.Trouble != "" {
				o.Out.Text("\n%s", cli.OneLine(c.Trouble))
			}
		}
		if a != nil {
			o.Out.Text("\n%s", cli.Printable(trustLines(o, a)))
		}
		return nil
	})
}

// certificateFacts is the line of status; "" without TLS.
func certificateFacts(o *cli.Options, all []shape.Certificate) string {
	var parts []string
	for _, c := range all {
		switch name := c.Names[0] + " (" + c.Source + ")"; {
		case c.Source == certs.SourceAuthority:
		case c.ExpiresAt == nil:
			parts = append(parts, name+" has none yet")
		case c.ExpiresAt.Std().After(o.Now()):
			parts = append(parts, name+" has "+human.Elapsed(c.ExpiresAt.Std().Sub(o.Now()))+" left")
		default:
			parts = append(parts, name+" has expired")
		}
	}
	return strings.Join(parts, ", ")
}
