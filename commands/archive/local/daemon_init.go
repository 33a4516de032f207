package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"signalbox/appliance/daemonconfig"
	"signalbox/commands/cli"
	"signalbox/transport/rsync"
)

// daemonInit are the flags of daemon init.
type daemonInit struct {
	control, name, role, dataDir, tokenFile, pin string
	disk                                         string
	allowPlain                                   bool
	content, receive, outbox, shared             []string
	listen                                       daemonconfig.Listen
	client                                       clientInit
	ssh                                          sshKeyFlags

	// Set by daemon join.
	clientID, serverName string
	destination          string
	unasked              bool                             // the client's folders become roots under the proposed names
	accept               func(*daemonconfig.Config) error // may refuse the configuration just before it is written
}

// newDaemon is what daemon init has made.
type newDaemon struct {
	config     *daemonconfig.Config
	file       string
	made       []string
	authorized map[string]string // lines for authorized_keys, by key
}

func newDaemonInitCommand(opts *cli.Options, file *string) *cobra.Command {
	var in daemonInit
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Write the configuration of a new daemon and create its directories",
		Long: `Write a configuration file with a new client ID and create the daemon's own directories: its data
directory, receive and outbox roots. Content roots must exist. Nothing that exists is changed.

Roots are given as ID=PATH, or as PATH alone: the ID is then the kind. Without --receive and --outbox, both are created in
.archive-control of the first content root. Keep others on the file system of the content too, then jobs can link and rename
instead of copying. --ca-file becomes tls.ca_file.

With --qbittorrent or --transmission a torrent client holds the content. It is asked for its folders, which become the content roots
unless --content names some; for a client in a container the path map is detected and tested. On a terminal you are asked for what is
missing, and a password that you type goes into a file beside the configuration. Nothing is written unless the client works.
Where it can, the daemon then keeps its files beside a content root, in .archive-control-NAME, out of reach of orphan cleaners.`,
		Example: `  signalbox daemon init --config seedbox.toml --control wss://box.example/daemon/v2 --qbittorrent http://127.0.0.1:8080
  signalbox daemon init --config nas.toml --control ws://127.0.0.1:7700/daemon/v2 --name nas --content media=/srv/media
  signalbox daemon init --config pi.toml --control wss://box.example/daemon/v2 --name pi --content /srv/archive \
      --receive /srv/in --outbox /srv/out --shared outbox=/mnt/nas/out`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := daemonFile(opts, *file)
			if err != nil {
				return err
			}
			return initDaemon(cmd.Context(), opts, path, in)
		},
	}
	f := cmd.Flags()
	f.StringVar(&in.control, "control", "", "URL of the Signalbox server: wss://HOST/daemon/v2, or ws:// on loopback")
	f.StringVar(&in.tokenFile, "token-file", "daemon.token", "file with the server's token, mode 0600 (daemon.token in the server's data "+
		"directory)")
	f.StringVar(&in.pin, "certificate-sha256", "", "pin the server's certificate: 64 hex digits")
	f.BoolVar(&in.allowPlain, "allow-plain", false, "permit ws:// to another machine: the token crosses the network unencrypted")
	in.addMachineFlags(cmd)
	opts.AddIfMissing(cmd, func([]string) cli.Target { return daemonConfigTarget(opts, *file) })
	return cmd
}

// addMachineFlags adds the flags that do not concern the server.
func (in *daemonInit) addMachineFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&in.name, "name", "", "name of this machine; default: its host name")
	f.StringVar(&in.role, "role", "source_and_target", "source, target or source_and_target; content can be copied back only between daemons that are both")
	f.StringVar(&in.dataDir, "state-dir", "", "directory of the daemon's database; default: the configuration file's name with -state")
	f.StringArrayVar(&in.content, "content", nil, "content root, [ID=]PATH; may be repeated")
	f.StringVar(&in.disk, "disk", "", "name of the disks below the content roots, where the daemon cannot see them; copies on differently named disks count as two")
	f.StringArrayVar(&in.receive, "receive", nil, "receive root, [ID=]PATH; may be repeated")
	f.StringArrayVar(&in.outbox, "outbox", nil, "outbox root, [ID=]PATH; may be repeated")
	f.StringArrayVar(&in.shared, "shared", nil, "where this machine sees another one's outbox, MARKER=PATH; may be repeated")
	f.StringVar(&in.listen.Address, "listen", daemonconfig.ListenAuto, "where other daemons reach this one: auto (port 7701, or a free one), off, or [HOST]:PORT")
	f.StringArrayVar(&in.listen.Advertise, "advertise", nil, "HOST:PORT to advertise to other daemons; may be repeated; default: this machine's addresses")
	in.client.add(cmd)
	in.ssh.add(cmd)
}

// write completes the flags, and creates the daemon's directories and configuration.
func (d *newDaemon) write(ctx context.Context, o *cli.Options, file string, in daemonInit) error {
	held, err := in.client.backend()
	if err != nil {
		return err
	}
	setup := &clientSetup{Dialog: o.NewDialog(), unasked: in.unasked}
	defer setup.close()
	if in.control == "" && held.IsClient() {
		if in.control, err = setup.Ask("URL of the Signalbox server, such as wss://box.example/daemon/v2", ""); err != nil {
			return err
		}
	}
	if in.control == "" {
		return cli.Usagef("--control is required: the URL of the Signalbox server, such as wss://box.example/daemon/v2")
	}
	if file, err = filepath.Abs(file); err != nil {
		return err
	}
	if in.name == "" {
		if in.name, err = os.Hostname(); err != nil {
			return fmt.Errorf("host name: %w; give --name", err)
		}
	}
	if in.dataDir == "" {
		in.dataDir = strings.TrimSuffix(file, filepath.Ext(file)) + "-state"
	}
	e := daemonconfig.Example{Control: in.control, ClientID: cmp.Or(in.clientID, uuid.NewString()), Name: in.name, Role: in.role, TokenFile: in.tokenFile,
		CertificateSHA256: in.pin, ServerName: in.serverName, Destination: in.destination, AllowPlain: in.allowPlain, Listen: in.listen}
	if e.DataDir, err = filepath.Abs(in.dataDir); err != nil {
		return err
	}
	if o.CAFile != "" {
		if _, err := cli.ReadAuthorities(o.CAFile); err != nil {
			return err
		}
		if e.CAFile, err = filepath.Abs(o.CAFile); err != nil {
			return err
		}
	}
	for _, list := range []struct {
		kind daemonconfig.RootKind
		from []string
	}{{daemonconfig.Content, in.content}, {daemonconfig.Receive, in.receive}, {daemonconfig.Outbox, in.outbox}} {
		for _, text := range list.from {
			id, path, err := namedPath(text, string(list.kind))
			if err != nil {
				return err
			}
			e.Roots = append(e.Roots, daemonconfig.Root{ID: id, Kind: list.kind, Path: path})
		}
	}
	for _, text := range in.shared {
		marker, path, err := namedPath(text, "")
		if err != nil {
			return err
		}
		if marker == "" {
			return cli.Usagef("--shared %s: must be MARKER=PATH", text)
		}
		e.Shared = append(e.Shared, daemonconfig.Share{Marker: marker, Path: path})
	}
	if e.SSHKeys, err = in.ssh.entries(ctx, e.DataDir); err != nil {
		return err
	}
	if e.Client = held; held.IsClient() {
		if err := setup.complete(ctx, &e, file); err != nil {
			return err
		}
	}
	for i, r := range e.Roots {
		if r.Kind == daemonconfig.Content {
			e.Roots[i].Disk = in.disk
		}
	}
	text := daemonconfig.Render(e.WithDefaultRoots())
	c, err := daemonconfig.Parse(text, file, filepath.Dir(file))
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	if held.IsClient() {
		if err := setup.try(ctx, c); err != nil {
			return err
		}
	}
	made, err := makeDaemonDirs(c)
	if err != nil {
		return err
	}
	made, authorized, err := makeSSHKeys(ctx, c.SSHKeys, made)
	if err != nil {
		return err
	}
	if !setup.typed.IsZero() {
		if err := writeNew(c.Backend.PasswordFile, []byte(setup.typed.Reveal()+"\n")); err != nil {
			return err
		}
		made = append(made, c.Backend.PasswordFile)
	}
	if in.accept != nil {
		if err := in.accept(c); err != nil {
			return err
		}
	}
	*d = newDaemon{config: c, file: file, made: append(made, file), authorized: authorized}
	return writeNew(file, text)
}

func showSSHKeys(o *cli.Options, d *newDaemon) {
	for _, k := range d.config.SSHKeys {
		o.Out.Say("ssh key %s: %s", k.Name, rsync.Key(k).Instruction(d.authorized[k.Name]))
	}
}

func initDaemon(ctx context.Context, o *cli.Options, file string, in daemonInit) error {
	var d newDaemon
	if err := d.write(ctx, o, file, in); err != nil {
		return err
	}
	c, file := d.config, d.file
	doc := cli.Doc("config", file).With("client_id", c.ClientID).With("made", d.made).With("authorized_keys", d.authorized)
	return o.Print(doc, func() error {
		for _, path := range d.made {
			o.Out.Say("made %s", path)
		}
		showSSHKeys(o, &d)
		if _, err := os.Stat(c.TokenFile); err != nil {
			o.Out.Say("Put the server's token into %s (mode 0600), then: signalbox daemon check --config %s", c.TokenFile, file)
		} else {
			o.Out.Say("Next: signalbox daemon check --config %s", file)
		}
		return nil
	})
}

// namedPath reads [ID=]PATH.
func namedPath(text, name string) (id, path string, err error) {
	id, path, ok := strings.Cut(text, "=")
	if !ok {
		id, path = name, text
	}
	if path == "" {
		return "", "", cli.Usagef("%q: the path is missing", text)
	}
	if err := cli.CheckPath("path of "+id, path); err != nil {
		return "", "", err
	}
	path, err = filepath.Abs(path)
	return id, path, err
}

// makeDaemonDirs makes what belongs to the daemon. Content is the operator's: it must be there.
func makeDaemonDirs(c *daemonconfig.Config) (made []string, err error) {
	dirs := []string{c.DataDir}
	for _, r := range c.Roots {
		if r.Kind == daemonconfig.Content {
			if st, err := os.Stat(r.Path); err != nil || !st.IsDir() {
				return nil, cli.Usagef("content root %s: %s is not a directory; create it, or name another", r.ID, r.Path)
			}
			if r.StateDir != "" {
				dirs = append(dirs, r.StateDir)
			}
			continue
		}
		dirs = append(dirs, r.Path)
	}
	for _, dir := range dirs {
		if _, err := os.Stat(dir); err == nil {
			continue
		}
		if err := os.MkdirAll(dir, 0o700); errors.Is(err, syscall.EROFS) {
			return nil, cli.Usagef("%v; for read-only content, give --role source and an --outbox elsewhere", err)
		} else if err != nil {
			return nil, err
		}
		made = append(made, dir)
	}
	return made, nil
}

func existsAlready(file string) error {
	return &cli.ExitError{Code: cli.ExitConflict, Msg: file + " exists and was left as it is", Hint: "edit it, or name another file with --config"}
}

// writeNew writes a file that must not exist yet.
func writeNew(file string, text []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return existsAlready(file)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}

func daemonConfigTarget(o *cli.Options, flag string) cli.Target {
	path, err := daemonFile(o, flag)
	find := func(context.Context) ([]cli.Existing, error) {
		return cli.FindFile(path), err
	}
	return cli.Target{Kind: "configuration", Name: path, Field: "config", Find: find}
}
