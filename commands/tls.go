package commands

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/server"
	"signalbox/transport/api/shape"
	"signalbox/transport/certs"
)

// FallBackToPublicRoots has the process trust Mozilla's roots on a machine that has none. It is for main, once.
func FallBackToPublicRoots() { certs.FallBackToPublicRoots() }

func newTLSCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tls",
		Short: "Show the server's certificates, and what clients need to trust its built-in CA",
		Long: `Show the certificates that the server has and when they expire. With server.tls = "internal" it also prints the lines that an
agent, a daemon and a browser need to trust the server's built-in CA.`,
		Example: `  signalbox tls
  signalbox tls init --name nas.lan
  signalbox tls bundle > signalbox-bundle.pem`,
		RunE: func(cmd *cobra.Command, _ []string) error { return opts.showTLS(cmd.Context()) },
	}
	cmd.AddCommand(newTLSInitCommand(opts),
		newTLSFileCommand(opts, "ca", "Print the certificate of the built-in CA, for daemons, browsers and --ca-file",
			func(ca []byte) []byte { return ca }),
		newTLSFileCommand(opts, "bundle", "Print the built-in CA and the public ones, for SSL_CERT_FILE of a worker", certs.Bundle))
	return cmd
}

func newTLSFileCommand(opts *options, name, short string, content func(ca []byte) []byte) *cobra.Command {
	return &cobra.Command{
		Use:     name,
		Short:   short,
		Example: "  signalbox tls " + name + " > signalbox-" + name + ".pem",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := opts.findAuthority(cmd.Context())
			if err != nil {
				return err
			}
			return opts.print(newDoc("pem", string(content(ca))), func() error {
				return opts.out.writeLine([]byte(strings.TrimSpace(string(content(ca)))))
			})
		},
	}
}

func errNoAuthority() error {
	return &exitError{code: ExitNotFound, msg: "the server has no built-in CA",
		hint: "make one with `signalbox tls init`, or name another data directory with --data-dir"}
}

// findAuthority reads a local server's from its file, so that a new one can be handed out before the restart.
func (o *options) findAuthority(ctx context.Context) (pem []byte, err error) {
	c := o.newClient()
	if err := c.Err(); err != nil {
		return nil, err
	}
	if strings.HasPrefix(c.target, "http") {
		var address shape.Address
		if err := c.get(ctx, "/address", nil, &address); err != nil {
			return nil, err
		}
		if address.Authority == nil {
			return nil, errNoAuthority()
		}
		return []byte(address.Authority.PEM), nil
	}
	a, err := o.readAuthority()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoAuthority()
	} else if err != nil {
		return nil, err
	}
	return a.PEM(), nil
}

func (o *options) readAuthority() (*certs.Authority, error) {
	cfg, err := o.localConfig()
	if err != nil {
		return nil, err
	}
	return server.AuthorityPlace(cfg).Read()
}

func (o *options) showTLS(ctx context.Context) error {
	c := o.newClient()
	var (
		status      shape.Status
		address     shape.Address
		unreachable *unreachableError
	)
	err := c.get(ctx, "/status", nil, &status)
	if errors.As(err, &unreachable) && !strings.HasPrefix(c.target, "http") {
		if a, readErr := o.readAuthority(); readErr == nil {
			return o.showStoppedTLS(a)
		}
	}
	if err == nil {
		err = c.get(ctx, "/address", nil, &address)
	}
	if err != nil {
		return err
	}
	return o.printTLS(status.Certificates, address.Authority)
}

// showStoppedTLS goes by the configuration that this process sees.
func (o *options) showStoppedTLS(a *certs.Authority) error {
	cfg, _, _, err := o.loadConfig(nil)
	if err != nil {
		return &usageError{err: err}
	}
	o.out.say("The server is not running; the address below is from the configuration that this command sees.")
	hostname, _ := os.Hostname()
	s := &cfg.Server
	return o.printTLS(server.ShowCertificates([]certs.State{a.State(o.now())}),
		server.DescribeAuthority(s, a, s.OwnNames(hostname), s.OwnURL(hostname, s.Listen)))
}

func (o *options) printTLS(all []shape.Certificate, a *shape.Authority) error {
	return o.print(newDoc("certificates", all).with("authority", a), func() error {
		if len(all) == 0 {
			o.out.text(`The server serves no TLS itself. It does with server.tls = "internal", server.acme_hosts or server.tls_cert_file.`)
			return nil
		}
		var rows [][]string
		for _, c := range all {
			rows = append(rows, []string{c.Source, o.out.when(c.ExpiresAt), strings.Join(c.Names, ", ")})
		}
		if err := o.out.table([]string{"SOURCE", "EXPIRES", "NAMES"}, rows); err != nil {
			return err
		}
		for _, c := range all {
			if c.Trouble != "" {
				o.out.text("\n%s", oneLine(c.Trouble))
			}
		}
		if a != nil {
			o.out.text("\n%s", printable(o.trustLines(a)))
		}
		return nil
	})
}

// certificateFacts is the line of status; "" without TLS.
func (o *options) certificateFacts(all []shape.Certificate) string {
	var parts []string
	for _, c := range all {
		switch name := c.Names[0] + " (" + c.Source + ")"; {
		case c.Source == certs.SourceAuthority:
		case c.ExpiresAt == nil:
			parts = append(parts, name+" has none yet")
		case c.ExpiresAt.Std().After(o.now()):
			parts = append(parts, name+" has "+human.Elapsed(c.ExpiresAt.Std().Sub(o.now()))+" left")
		default:
			parts = append(parts, name+" has expired")
		}
	}
	return strings.Join(parts, ", ")
}
