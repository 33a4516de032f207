package archive

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

// setupPoll is the pause between two requests of a setup.
const setupPoll = 300 * time.Millisecond

// folderAdd is one run of folders add. Each step can fail and be repeated.
type folderAdd struct {
	*cli.Options
	thisMachine
	client             *cli.Client
	from, to           archive.Directory
	address            string
	separate, takeOver bool
	maxAwaySeconds     *int64 // nil: as it is
	confirm            cli.Confirmation
	warnedOfRestart    bool
}

func newFoldersAddCommand(opts *cli.Options) *cobra.Command {
	var to string
	var maxAway time.Duration
	a := &folderAdd{Options: opts}
	cmd := &cobra.Command{
		Use:   "add [MACHINE:]DIRECTORY --to [MACHINE:]DESTINATION",
		Short: "Back up a directory, and keep its copy up to date",
		Long: `Back up a directory, and keep its copy up to date. The destination is an existing directory on another disk, and can hold the
backups of many directories and machines.

For a directory of this machine it starts a daemon, as a systemd service of your user. For one of another machine it prints the
command to run there, and waits for up to 15 minutes. A daemon serves only the directory that was named on its own machine.

Repeat the command if a step fails, if the daemons have stopped or are refused, or to change --max-away.
After a dead disk or a reinstall, or for a directory that was renamed or moved, add --take-over.`,
		Example: `  signalbox folders add ~/Documents --to /mnt/backup
  signalbox folders add ~/Documents --to /media/ana/usb --max-away 30d
  signalbox folders add ~/Documents --to nas:/volume1/backup
  signalbox folders add laptop:/home/ana/Pictures --to /volume1/backup`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && to == "" {
				return cli.Usagef("name the destination with --to: signalbox folders add %s --to %s", cli.ShellQuote(args[0]), cli.ShellQuote(args[1]))
			}
			if len(args) > 1 {
				return cli.Usagef("folders add takes one directory; repeat the command for each")
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if a.from, err = a.directory("DIRECTORY", args[0]); err != nil {
				return err
			}
			if a.to, err = a.directory("--to", to); err != nil {
				return err
			}
			if cmd.Flags().Changed("max-away") {
				if err := policy.CheckMaxAway(maxAway); err != nil {
					return cli.Usagef("--max-away: must be 0, or from a minute to 10 years")
				}
				a.maxAwaySeconds = new(int64(maxAway / time.Second))
			}
			a.client = opts.Client()
			if err := cmp.Or(a.dropUser(cmd.Context(), args[0], &a.from), a.dropUser(cmd.Context(), to, &a.to)); err != nil {
				return err
			}
			return a.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&to, "to", "", "the destination, [MACHINE:]PATH (required)")
	_ = cmd.MarkFlagRequired("to") // it exists
	f.BoolVar(&a.separate, "separate-disks", false, "the two are on different disks; answers the question where that cannot be detected")
	f.BoolVar(&a.takeOver, "take-over", false, "replace the directory's earlier path, disk, machine or daemon")
	cli.DurationVar(f, &maxAway, "max-away", 0, "how long the destination may be unplugged or off before an alert, such as 30d; applies to all its backups")
	f.StringVar(&a.address, "address", "", "the server as another machine reaches it, HOST[:PORT] or a URL (default: server.public_url, or the server's host name)")
	a.addFlag(cmd)
	a.confirm.Add(cmd)
	return cmd
}

func (a *folderAdd) run(ctx context.Context) error {
	if err := a.check(ctx); err != nil {
		return err
	}
	earlierRoot := ""
	if a.has(a.from) {
		earlierRoot = daemonhost.RootIDAt(a.from.Path)
	}
	if a.takeOver {
		if err := a.replaceEarlier(ctx); err != nil {
			return err
		}
	}
	if err := a.takeBackDaemons(ctx); err != nil {
		return err
	}
	setup, err := a.request(ctx)
	if err != nil {
		return err
	}
	for _, local := range []bool{true, false} { // what the user has to do is printed last
		for _, d := range setup.Waiting {
			if a.has(archive.Directory(d.Directory)) != local {
				continue
			}
			if err := a.connect(ctx, d, local); err != nil {
				return err
			}
		}
	}
	if setup, err = a.finish(ctx, setup); err != nil {
		return err
	}
	a.noteEarlierPath(ctx, earlierRoot)
	doc := cli.Doc("id", setup.ID).With("from", shape.Directory(a.from)).With("to", shape.Directory(a.to))
	if a.warnOfFullDestination(ctx, setup) {
		return a.Print(doc, a.Out.Line("the backup of %s to %s is set up, but at risk: the destination is too full", a.from, a.to))
	}
	return a.Print(doc, a.Out.Line("%s is being backed up to %s; `%s folders list` shows when it is safe", a.from, a.to, cli.ProgramName()))
}

func (a *folderAdd) request(ctx context.Context) (setup shape.FolderSetup, err error) {
	body := shape.NewFolder{From: shape.Directory(a.from), To: shape.Directory(a.to), SeparateDisks: a.separate, MaxAwaySeconds: a.maxAwaySeconds}
	err = a.client.Post(ctx, foldersPath, body, &setup)
	if setup.Stage == shape.SetupWaiting && setup.ID != nil && !a.takeOver { // --max-away is set, so nobody need switch the other machine on
		setup.Waiting = slices.DeleteFunc(setup.Waiting, func(d shape.AwaitedDaemon) bool {
			return d.Destination && d.ID != nil && !d.WrongToken && !a.has(a.to)
		})
		if len(setup.Waiting) == 0 {
			setup.Stage = shape.SetupDone
		}
	}
	return setup, err
}

// check refuses what can be seen to be wrong without the daemons, before anything is set up.
func (a *folderAdd) check(ctx context.Context) error {
	var daemons []knownDaemon
	if err := a.client.Get(ctx, "/daemons", nil, &daemons); err != nil {
		return err
	}
	if err := a.checkEnd(ctx, daemons, "DIRECTORY", a.from); err != nil || a.isUnplugged(daemons) {
		return err
	}
	if err := a.checkEnd(ctx, daemons, "--to", a.to); err != nil {
		return err
	}
	if a.has(a.from) && a.has(a.to) && sameDevice(a.from.Path, a.to.Path) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: a.from.Path + " and " + a.to.Path + " are on the same disk, so both would be lost with it",
			Hint: "choose a destination on another disk, or mount that disk"}
	}
	return nil
}

func (a *folderAdd) checkEnd(ctx context.Context, daemons []knownDaemon, what string, d archive.Directory) error {
	if a.has(d) {
		return a.checkLocal(daemons, what, d)
	}
	return a.checkReach(ctx, daemons, d)
}

// isUnplugged reports a repeated setup whose destination, on this machine, lacks its disk. The mount point then says nothing about
// that disk, and the destination's daemon knows best what to do.
func (a *folderAdd) isUnplugged(daemons []knownDaemon) bool {
	c, err := a.localDaemon(a.to.DaemonName())
	if err != nil || !a.has(a.to) || daemonhost.OwnerOf(a.to.Path) == c.ClientID {
		return false
	}
	return slices.ContainsFunc(daemons, func(d knownDaemon) bool { return d.ID == c.ClientID }) &&
		slices.ContainsFunc(daemons, func(d knownDaemon) bool { return d.Name == a.from.DaemonName() })
}

func (a *folderAdd) checkLocal(daemons []knownDaemon, what string, d archive.Directory) error {
	if a.GOOS != "linux" {
		return cli.Exitf(cli.ExitFailed, "%s cannot be used: the archive daemon runs only on Linux", d)
	}
	if _, err := existingDirectory(what, d.Path); err != nil {
		return err
	}
	for _, known := range daemons {
		if known.Name == d.DaemonName() {
			return a.checkKnown(known, d)
		}
	}
	existing, _ := a.localDaemon(d.DaemonName()) // usually there is none
	return (&backupEnd{folder: d.Path, takeOver: a.takeOver}).checkOwner(existing)
}

func (a *folderAdd) localDaemon(name string) (*daemonconfig.Config, error) {
	file, err := localConfig(a.Options, name)
	if err != nil {
		return nil, err
	}
	return daemonconfig.Load(file)
}

func sameDevice(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && x.Sys().(*syscall.Stat_t).Dev == y.Sys().(*syscall.Stat_t).Dev
}

// connect starts a daemon of this machine, or says how to start another machine's.
func (a *folderAdd) connect(ctx context.Context, d shape.AwaitedDaemon, local bool) error {
	switch {
	case d.ID == nil && local:
		return a.joinHere(ctx, d)
	case d.ID == nil, d.WrongToken && !local:
		return a.inviteThere(ctx, d)
	}
	if c, err := a.localDaemon(d.Name); local && err == nil && c.ClientID == *d.ID {
		return a.launch(ctx, &join{Options: a.Options, file: c.File()}, c)
	}
	a.Out.Say("Waiting for %s, whose daemon is offline. To start it, run on %s:", d.Directory, d.Directory.Machine)
	a.Out.Say("signalbox daemon run --config %s", configOf("~", d.Name))
	a.Out.Say("If that machine was replaced or reinstalled, repeat this command with --take-over instead.")
	return nil
}

func (a *folderAdd) invite(ctx context.Context, name, address string) (inv shape.DaemonInvitation, err error) {
	err = a.client.Post(ctx, "/daemon-invitations", shape.NewDaemonInvitation{Name: name, Address: address}, &inv)
	return inv, err
}

func (a *folderAdd) inviteThere(ctx context.Context, d shape.AwaitedDaemon) error {
	name, flags := d.Name, ""
	if d.ID != nil { // the server makes no link for a name that it knows, but lets that daemon use one without a name
		name, flags = "", " --name "+cli.ShellQuote(d.Name)
	}
	inv, err := a.invite(ctx, name, a.address)
	if err != nil {
		return err
	}
	command := "signalbox daemon join " + cli.ShellQuote(cli.OneLine(inv.Link)) + " " + d.JoinFlag() + " " + cli.ShellQuote(d.Directory.Path) + flags
	if a.takeOver {
		command += " --take-over"
	}
	a.Out.Say("Run this on %s within 15 minutes, as a user who may read and write %s. Keep the link secret.", d.Directory.Machine, d.Directory.Path)
	a.Out.Say("%s", command)
	warnOfLocalLink(a.Options, inv)
	a.Out.Say("Waiting for %s…", d.Directory.Machine)
	return nil
}

// addressFromHere is "" on the server's machine, where --address is meant for others.
func (a *folderAdd) addressFromHere() string {
	if a.NamesRemoteServer() {
		return a.address
	}
	return ""
}

func (a *folderAdd) joinHere(ctx context.Context, d shape.AwaitedDaemon) error {
	file, err := localConfig(a.Options, d.Name)
	if err != nil {
		return err
	}
	inv, err := a.invite(ctx, d.Name, a.addressFromHere())
	if err != nil {
		return err
	}
	defer func(flag string) { a.CAFile = flag }(a.CAFile) // joining points it at the daemon's own copy
	j := &join{Options: a.Options, quiet: true, in: daemonInit{role: daemonconfig.Default().Role, listen: daemonconfig.Default().Listen}}
	j.end = backupEnd{folder: d.Directory.Path, takeOver: a.takeOver}
	j.atServer = !a.NamesRemoteServer()
	if d.Destination {
		j.end.folder, j.end.destination = "", d.Directory.Path
	}
	if j.link, err = archivejoin.Parse(inv.Link); err != nil {
		return err
	}
	if err := j.prepare(file); err != nil {
		return err
	}
	c, err := j.run(ctx)
	if err != nil {
		return err
	}
	return a.launch(ctx, j, c)
}

func (a *folderAdd) launch(ctx context.Context, j *join, c *daemonconfig.Config) error {
	if running(ctx, c) {
		if !connected(ctx, c) {
			a.Out.Say("Waiting for daemon %s, which runs but is not connected to %s. To see why: %s daemon check --config %s",
				c.Name, c.Control, cli.ProgramName(), cli.ShellQuote(c.File()))
		}
		return nil
	}
	if hasSystemd(ctx) {
		unit, err := j.installService(ctx, c)
		if err == nil {
			a.Out.Say("started the service %s", unit)
		}
		return err
	}
	if !a.warnedOfRestart {
		a.warnedOfRestart = true
		a.Out.Say("warning: systemd is not available to this user, so the backup stops when this machine restarts; repeat this command then")
	}
	return j.runInBackground(ctx, c)
}

// finish repeats the request until the setup is done.
func (a *folderAdd) finish(ctx context.Context, setup shape.FolderSetup) (_ shape.FolderSetup, err error) {
	patient, cancel := context.WithTimeout(ctx, invite.Lifetime+time.Minute)
	defer cancel()
	for setup.Stage != shape.SetupDone {
		if setup.Stage == shape.SetupDisks {
			err = a.askAboutDisks()
		} else if !loop.Sleep(patient, clock.System(), setupPoll) {
			err = cli.Exitf(cli.ExitTimeout, "the backup is not set up yet; repeat the command to continue")
		}
		if err != nil {
			return setup, err
		}
		if setup, err = a.request(ctx); err != nil {
			return setup, err
		}
	}
	return setup, nil
}

func (a *folderAdd) askAboutDisks() error {
	doubt := "cannot tell whether " + a.from.String() + " and " + a.to.String() + " are on different disks"
	d := a.NewDialog()
	if d.Lines == nil {
		return &cli.ExitError{Code: cli.ExitUsage, Msg: doubt, Hint: "if they are, repeat the command with --separate-disks"}
	}
	answer, err := d.Ask("Signalbox "+doubt+". Partitions of one disk, or volumes of one pool, count as one disk. "+
		"Are they on different disks? [y/N]", "")
	if a.separate = strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes"); err != nil || a.separate {
		return err
	}
	return &cli.ExitError{Code: cli.ExitFailed, Msg: "the directory is not backed up", Hint: "choose a destination on another disk"}
}
