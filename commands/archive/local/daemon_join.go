package local

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/archivejoin"
)

// join is one run of daemon join. It redeems the link first, so that the link neither expires during the questions nor stays usable
// in a list of processes. Each later step can fail and be repeated.
type join struct {
	*cli.Options
	link      archivejoin.Link
	in        daemonInit
	end       backupEnd
	machine   *localMachine       // nil: the daemon is to have a process of its own
	voucher   voucher             // zero with a link
	server    *archivejoin.Server // nil until it is found
	hasWarned bool                // of another server's token
	quiet     bool                // it is a step of another command
	atServer  bool                // the server is known to run on this machine
	file      string
	existing  *daemonconfig.Config // of an earlier run; may be nil
	findings  []daemonhost.Finding
}

func newDaemonJoinCommand(opts *cli.Options, file *string) *cobra.Command {
	var start string
	var directories directoryFlags
	var ends []backupEnd
	j := &join{Options: opts}
	cmd := &cobra.Command{
		Use:   "join [LINK]",
		Short: "Set this machine up as a daemon, with a link from the server",
		Long: `Set this machine up as a daemon. LINK comes from "signalbox daemons invite" or the console, and hands over the token that all
daemons share. Run it as a user who may read and write the content.

It finds the torrent client, runs the checks of "daemon check", writes the configuration to ~/signalbox-daemon/NAME or --config, and
offers to start the daemon as a systemd service. --content alone means a plain directory. Without a terminal nothing is asked, and
nothing is started without --start.

"signalbox folders add" prints this command with --folder or --destination. It then asks nothing, and one service runs all such
directories of the machine, or one process in the background where there is no systemd. Only the first needs a LINK.

If a step fails, repeat the command with the same link. An existing configuration for the same server is kept.`,
		Example: `  signalbox daemon join LINK
  signalbox daemon join --folder ~/Pictures
  signalbox daemon join LINK --content /srv/media --start service
  signalbox daemon join LINK --qbittorrent http://127.0.0.1:8080 --client-user admin --client-password-file qbit.password`,
		ValidArgsFunction: cobra.NoFileCompletions,
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if len(args) > 0 {
				if j.link, err = archivejoin.Parse(args[0]); err != nil {
					return cli.Usagef("LINK: %w", err)
				}
			}
			if ends, err = directories.ends(cmp.Or(j.in.name, j.link.Name)); err != nil || len(ends) > 0 {
				return err
			}
			if len(args) == 0 {
				return cli.Usagef("LINK is required, except for a further --folder or --destination; get one with `signalbox daemons invite` on the server")
			}
			return j.locate(*file)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(ends) > 0 {
				return j.joinDirectories(cmd.Context(), ends, *file, start)
			}
			c, err := j.run(cmd.Context())
			if err != nil {
				return err
			}
			return j.start(cmd.Context(), c, start)
		},
	}
	j.in.addMachineFlags(cmd)
	directories.add(cmd, opts)
	cmd.Flag("name").Usage = "name of this machine; default: the link's, or else the host name"
	cmd.Flags().Var(&cli.OneOf{Into: &start, Words: []string{startService, startBackground, startForeground, startNo}}, "start",
		"how to start the daemon: service, background, foreground or no (default: ask on a terminal, or else no)")
	opts.AddIfMissing(cmd, func([]string) cli.Target { return j.target(start) })
	return cmd
}

// beside names a file next to the configuration.
func (j *join) beside(suffix string) string { return beside(j.file, suffix) }

func beside(config, suffix string) string {
	return strings.TrimSuffix(config, filepath.Ext(config)) + suffix
}

// ownCAFile is where a daemon keeps the CA that its link has pinned.
func ownCAFile(config string) string { return beside(config, "-ca.pem") }

func (j *join) say(format string, args ...any) {
	if !j.quiet {
		j.Out.Say(format, args...)
	}
}

// locate settles the daemon's name and configuration file, and reads the file if it exists.
func (j *join) locate(flag string) (err error) {
	given := cmp.Or(j.in.name, j.link.Name)
	host, _ := os.Hostname() // without one, the check below asks for --name
	j.in.name = cmp.Or(given, host)
	if err := invite.CheckName(j.in.name); err != nil {
		return cli.Usagef("--%s", fault.Message(err))
	}
	if dir := machineOf(j.Options).Dir; flag == "" && j.Stdio.Getenv("SIGNALBOX_DAEMON_CONFIG") == "" && dir != "" {
		flag = filepath.Join(dir, j.in.name, daemonhost.ConfigFile)
	}
	if j.file, err = daemonFile(j.Options, flag); err != nil {
		return err
	}
	if j.file, err = filepath.Abs(j.file); err != nil {
		return err
	}
	if st, err := os.Stat(j.file); err != nil {
		return nil
	} else if st.Size() == 0 && cli.Exists(j.beside(".joining")) { // an earlier run was killed while it wrote the file
		return os.Remove(j.file)
	}
	if j.existing, err = loadDaemonFile(j.file); err != nil && j.end.takeOver && filepath.Base(filepath.Dir(filepath.Dir(j.file))) == archive.DaemonsDir {
		return j.setAsideDamaged()
	} else if err != nil {
		return err
	}
	sameServer := j.isServerOf(j.existing)
	if !sameServer || given != "" && given != j.existing.Name {
		hint := "name another file with --config"
		if j.end.dir.Path != "" {
			hint = "if that server is gone, stop the daemon, remove " + filepath.Dir(j.file) + ", and repeat the command with --take-over"
		} else if !sameServer {
			hint += fmt.Sprintf("; if that server is gone, set control = %q in this one and repeat the command", archivejoin.ControlURL(j.link.Server))
		}
		return &cli.ExitError{Code: cli.ExitConflict, Hint: hint,
			Msg: fmt.Sprintf("%s belongs to daemon %s of %s, and was left as it is", j.file, j.existing.Name, j.existing.Control)}
	}
	j.in.name = j.existing.Name
	return nil
}

// isServerOf reports whether a daemon connects to an address of the link's server.
func (j *join) isServerOf(c *daemonconfig.Config) bool {
	host, _ := os.Hostname()                                                 // without one, the other addresses remain
	servers := slices.Concat(j.link.Servers(), j.link.LoopbackServers(host)) // the daemon may be older than the server's TLS
	return slices.ContainsFunc(servers, func(base string) bool { return archivejoin.ControlURL(base) == c.Control })
}

// run gets the token and leaves a configuration that has passed its checks.
func (j *join) run(ctx context.Context) (*daemonconfig.Config, error) {
	server, err := j.findServer(ctx)
	if err != nil {
		return nil, err
	}
	j.server = server
	if c := j.existing; c != nil {
		if err := j.redeem(ctx, server, c.ClientID, c.TokenFile); err != nil {
			return nil, err
		}
		j.say("%s exists and is kept as it is", j.file)
		if err := j.trustAnew(ctx, c); err != nil {
			return nil, err
		}
		return c, j.check(ctx, c)
	}
	if j.atServer {
		server = server.WithoutLocalTLS()
	}
	in := &j.in
	in.control, in.serverName, in.tokenFile = archivejoin.ControlURL(server.URL), server.CertificateName, j.beside(".token")
	marker := j.beside(".joining")
	first := !cli.Exists(marker)
	if err := j.begin(marker); err != nil {
		return nil, err
	}
	if err := j.redeem(ctx, server, in.clientID, in.tokenFile); err != nil {
		if refusal, ok := errors.AsType[*cli.APIError](err); ok && first && refusal.Status < http.StatusInternalServerError {
			_ = os.Remove(marker) // no link is bound to its ID
		}
		return nil, err
	}
	if server.CA != nil {
		j.CAFile = ownCAFile(j.file)
		if err := fsync.Replace(j.CAFile, server.CA); err != nil {
			return nil, err
		}
	}
	in.accept, in.unasked = func(c *daemonconfig.Config) error { return j.check(ctx, c) }, true
	var made newDaemon
	if err = findContent(ctx, j.Options, in); err == nil {
		err = made.write(ctx, j.Options, j.file, *in)
	}
	if err != nil {
		j.say("The token is kept: repeat this command with the same link to continue.")
		return nil, err
	}
	j.say("wrote %s", j.file)
	showSSHKeys(j.Options, &made)
	return made.config, errors.Join(fsync.Path(filepath.Dir(j.file)), os.Remove(marker))
}

// trustAnew lets the daemon follow a server that was set up anew. That of a backup is stopped, because it reads its CA only when it starts.
func (j *join) trustAnew(ctx context.Context, c *daemonconfig.Config) error {
	if err := j.renewCA(c); err != nil {
		return err
	}
	if j.end.dir.Path == "" || connected(ctx, c) {
		return nil
	}
	return daemonhost.Stop(ctx, c.DataDir)
}

// renewCA follows a new server in the place of a lost one. A file that the user has named stays as it is.
func (j *join) renewCA(c *daemonconfig.Config) error {
	file, server := ownCAFile(c.File()), j.server
	if saved, _ := os.ReadFile(file); server.CA == nil || c.TLS.CAFile != file || bytes.Equal(saved, server.CA) {
		return nil
	}
	j.say("the server has a new certificate authority; it replaces the one in %s", file)
	return fsync.Replace(file, server.CA)
}

func (j *join) findServer(ctx context.Context) (_ *archivejoin.Server, err error) {
	if j.server != nil {
		return j.server, nil
	}
	var roots *x509.CertPool
	if j.CAFile = j.AuthorityFile(); j.CAFile != "" {
		if roots, err = cli.ReadAuthorities(j.CAFile); err != nil {
			return nil, err
		}
	}
	server, err := j.link.Find(ctx, roots)
	if err != nil {
		return nil, &cli.UnreachableError{Target: "the server", Err: err, Hint: hintJoinAddress}
	}
	return server, nil
}

const hintJoinAddress = "open the server's port in its firewall, or get a link with an address that this machine reaches: " +
	"signalbox daemons invite NAME --address HOST:PORT"

// begin takes the client ID of an unfinished run for the same server, or stores a new one. The server binds the link to that ID.
func (j *join) begin(marker string) error {
	text, err := input.ReadFile(marker, cli.MaxSecretFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// A password that an earlier run saved is asked for again, since it may be what failed.
	if given, _ := filepath.Abs(j.in.client.passwordFile); err == nil && given != j.beside(".password") {
		_ = os.Remove(j.beside(".password")) // usually there is none
	}
	server := j.link.Server + " " + j.link.CA
	if id, of, _ := strings.Cut(text, " "); of == server {
		j.in.clientID = id
		return nil
	}
	if err == nil { // another server's token must not be sent to this one
		_ = os.Remove(j.in.tokenFile)
	} else if cli.Exists(j.in.tokenFile) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: j.in.tokenFile + " exists and was left as it is",
			Hint: "remove it, or name another file with --config"}
	}
	j.in.clientID = uuid.NewString()
	if err := os.MkdirAll(filepath.Dir(j.file), 0o700); err != nil {
		return err
	}
	return fsync.Replace(marker, []byte(j.in.clientID+" "+server))
}

// redeem trades the link for the token. A link that is used up will do if an earlier run has saved the token.
func (j *join) redeem(ctx context.Context, server *archivejoin.Server, clientID, tokenFile string) error {
	id, err := uuid.Parse(clientID)
	if err != nil {
		return fmt.Errorf("client ID: %w", err)
	}
	body, _ := json.Marshal(archivejoin.Request{Code: j.link.Code.Reveal(), ClientID: id, Name: j.in.name,
		Voucher: j.voucher.Voucher, Token: j.voucher.token, Others: j.tokenDigests(ctx, clientID)})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, server.URL+archivejoin.Path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	c := &cli.Client{Target: server.URL, Hint: hintJoinAddress}
	resp, err := server.Client.Do(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, cli.MaxSecretFile))
	}
	if err != nil {
		return c.TransportError(ctx, err)
	}
	if resp.StatusCode != http.StatusOK {
		refusal := cli.DecodeError(resp, body)
		if fault.Is(refusal, fault.Gone) {
			if cli.Exists(tokenFile) {
				return nil
			}
			if j.voucher.token != "" {
				return &cli.ExitError{Code: cli.ExitConflict, Msg: "the server does not expect " + j.end.dir.String(),
					Hint: "run folders add for it on the server first, and this command within 15 minutes"}
			}
			refusal.Hint = "get a new one with `signalbox daemons invite` on the server"
		}
		return refusal
	}
	var got archivejoin.Response
	if err := json.Unmarshal(body, &got); err != nil || got.Token == "" {
		return fmt.Errorf("unexpected response; is %s a Signalbox server?", server.URL)
	}
	if savedToken(tokenFile) != got.Token {
		j.say("%s handed over the token that all its daemons share; keep %s secret", server.URL, tokenFile)
	}
	return j.saveToken(tokenFile, got.Token)
}

func (j *join) saveToken(file, token string) error {
	saved := savedToken(file)
	if saved == token {
		return nil
	}
	if saved != "" && !j.hasWarned && (j.existing != nil || file != j.in.tokenFile) {
		j.hasWarned = true
		j.Out.Say("warning: %s had the token of another server, or an old one, and now belongs to this server. "+
			"The other server can no longer use it; to move it back, start that server and set it up there again.",
			cmp.Or(j.end.dir.Machine, "daemon "+j.in.name))
	}
	return fsync.Replace(file, []byte(token+"\n"))
}

// inspect lets a daemon join again or take over although its disk is full: it may have the last copies, which it can still send.
func (j *join) inspect(ctx context.Context, c *daemonconfig.Config) {
	j.findings = daemonhost.Inspect(ctx, c, true)
	for i := range j.findings {
		if f := &j.findings[i]; f.NoSpace && (j.existing != nil || j.end.takeOver) {
			f.OK, f.Warning, f.Text = true, true, "the disk is full, so nothing can be copied to it: "+f.Text
		}
	}
}

// check is daemon check. With --json, findings without a failure wait for the command's one document.
func (j *join) check(ctx context.Context, c *daemonconfig.Config) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if j.end.dir.Path != "" {
		return j.checkBackupEnd(ctx, c)
	}
	j.inspect(ctx, c)
	if j.JSON && !slices.ContainsFunc(j.findings, func(f daemonhost.Finding) bool { return !f.OK }) {
		return nil
	}
	return showDaemonCheck(j.Options, j.findings)
}

// target exists once a join has finished, so a script need not have a link that is still valid.
func (j *join) target(start string) cli.Target {
	find := func(context.Context) ([]cli.Existing, error) {
		if j.existing == nil || cli.FindFile(j.existing.TokenFile) == nil {
			return nil, nil
		}
		config := cli.Existing{Record: j.file}
		wantsStart := start != "" && start != startNo
		return []cli.Existing{config.WarnIf(wantsStart, "is kept and --start ignored; to start its daemon, leave out --if-missing")}, nil
	}
	return cli.Target{Kind: "configuration", Name: j.file, Field: "config", Find: find}
}
