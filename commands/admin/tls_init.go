package admin

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/certs"
)

func newTLSInitCommand(opts *cli.Options) *cobra.Command {
	var names []string
	var replace bool
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create the server's built-in CA and certificate, and print the settings and what clients need",
		Long: `Create a certificate authority (CA) and a certificate in the data directory. Run it on the server, as the server's user.
An existing CA is kept. A server with server.tls = "internal" does the same at its first start, and renews the certificate by itself.

After --replace every client needs the new CA. The old one's files are kept as tls/replaced-*, and a running server keeps
using it until its restart.`,
		Example: `  signalbox tls init --name nas.lan --name 192.0.2.10
  signalbox tls init --replace`,
		RunE: func(*cobra.Command, []string) (err error) {
			for i, name := range names {
				if names[i], err = config.ParseTLSName(name); err != nil {
					return cli.Usagef("--name: %w", err)
				}
			}
			return initTLS(opts, names, replace)
		},
	}
	cmd.Flags().StringSliceVar(&names, "name", nil, "host name or address that clients use; may be repeated (default: server.tls_names)")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace a CA that is lost, leaked or about to expire")
	return cmd
}

func initTLS(o *cli.Options, names []string, replace bool) error {
	if o.Server != "" || o.Stdio.Getenv("SIGNALBOX_SERVER") != "" {
		return cli.Usagef("tls init writes into the data directory: run it on the server, without --server or SIGNALBOX_SERVER")
	}
	wanted := &cli.SettingFlags{Given: map[string]string{"server.tls": config.TLSInternal, "server.tls_cert_file": "", "server.tls_key_file": ""}}
	if len(names) > 0 {
		wanted.Given["server.tls_names"] = strings.Join(names, ",")
	}
	cfg, _, _, err := o.LoadConfig(wanted)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	o.SayNotService(cfg)
	if err := ownDataDir(cfg.DataDir); err != nil {
		return err
	}
	place, s := server.AuthorityPlace(cfg), &cfg.Server
	var a *certs.Authority
	if replace {
		a, err = place.Replace(o.Now())
	} else {
		a, err = place.Open(o.Now(), false)
	}
	if err != nil {
		return err
	}
	if a.Made {
		o.Out.Say("Created a new CA. Back up %s: without it, every client needs another.", place.Path(certs.KeyFile))
	} else {
		o.Out.Say("Kept the CA in %s.", place.Path(certs.KeyFile))
	}
	if present, _, _, err := o.LoadConfig(nil); err != nil || !present.Server.OwnAuthority() || !slices.Equal(present.Server.TLSNames, s.TLSNames) {
		adviseTLSSettings(o, s)
	} else if replace {
		o.Out.Say("Give it to every client, then restart the server.")
	}
	hostname, _ := os.Hostname()
	own, err := certs.NewOwn(place, a, s.OwnNames(hostname), clock.System(), zerolog.Nop())
	if err != nil {
		return err
	}
	return printTLS(o, server.ShowCertificates(own.States()), server.DescribeAuthority(s, a, own.Names, s.OwnURL(hostname, s.Listen)))
}

// adviseTLSSettings also opens a listener on loopback in s, as the advice does.
func adviseTLSSettings(o *cli.Options, s *config.Server) {
	if host, port, _ := net.SplitHostPort(s.Listen); loopback.Is(host) {
		s.Listen = net.JoinHostPort("0.0.0.0", port)
	}
	names := ""
	if len(s.TLSNames) > 0 {
		names = `  tls_names = ["` + strings.Join(s.TLSNames, `", "`) + "\"]\n"
	}
	o.Out.Say("Put this into the server's configuration, in place of any TLS files, and restart it:\n\n  [server]\n  listen = %q\n  tls = %q\n%s",
		s.Listen, config.TLSInternal, names)
}

// ownDataDir makes the data directory, and refuses that of another user: the server could not read what we write there.
func ownDataDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	owner := info.Sys().(*syscall.Stat_t).Uid
	if volume := owner == 0 && unix.Access(dir, unix.W_OK) == nil; !volume && int(owner) != os.Geteuid() {
		return &cli.ExitError{Code: cli.ExitUsage, Msg: fmt.Sprintf("%s belongs to user %d, who could not read a key of yours", dir, owner),
			Hint: fmt.Sprintf("run it as the server's user: sudo -u '#%d' signalbox tls init …", owner)}
	}
	return nil
}
