package local

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/human"
	archivecmd "signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// folderRecovery is one run of folders recover. It can be repeated.
type folderRecovery struct {
	folderAdd
	of       string              // the machine
	chosen   []archive.Directory // empty: all of that machine
	pairs    []backups.Directories
	failures []string
	asOf     string // for a directory whose large change waits for approval
	existing string // what happens to files that differ from the backup; empty: ask
}

func newFoldersRecoverCommand(opts *cli.Options) *cobra.Command {
	var from []string
	r := &folderRecovery{}
	cmd := &cobra.Command{
		Use:   "recover [[MACHINE:][DIRECTORY]...]",
		Short: "Bring back all directories of a machine after a dead disk, and go on backing them up",
		Long: `Bring back all directories of a machine, or those named, after a dead disk or a reinstall. It creates the missing ones, adds the
missing files from their latest backups, and resumes the backups with their history. If files are there that differ from the backup
or are not in it, as after a reinstall or ransomware, it asks whether to move them aside.

Mount the new disk first. If the server is new too, name the destination with --from. For another machine it prints one command to
run there, and waits for up to 15 minutes. Repeat the command if a step fails.`,
		Example: `  signalbox folders recover
  signalbox folders recover --from /mnt/backup --machine desk
  signalbox folders recover laptop: --from /volume1/backup --yes --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r.begin(opts)
			r.takeOver, r.recovering = true, true
			if _, err := archivecmd.ParseAsOf(r.asOf, opts.Now()); err != nil {
				return err
			}
			if err := r.choose(args); err != nil {
				return err
			}
			var named []archive.Directory
			for _, typed := range from {
				d, err := r.Directory("--from", typed)
				if err != nil {
					return err
				}
				named = append(named, d)
			}
			return r.recover(cmd.Context(), named)
		},
	}
	cmd.Flags().StringArrayVar(&from, "from", nil, "a destination to search for backups, [MACHINE:]PATH; may be repeated")
	cmd.Flags().StringVar(&r.asOf, "as-of", "", "the time to go back to, for directories in which many files were replaced or removed at once")
	cmd.Flags().Var(&cli.OneOf{Into: &r.existing, Words: []string{"keep", "replace"}}, "existing",
		"for files that differ from the backup or are not in it: keep them, or replace, which moves them to .archive-control/restores")
	r.addSetupFlags(cmd, opts)
	return cmd
}

func (r *folderRecovery) choose(args []string) error {
	r.of = r.MachineName("")
	for i, typed := range args {
		if machine, whole := strings.CutSuffix(typed, ":"); whole && len(args) == 1 && !strings.Contains(machine, "/") {
			r.of = archive.MachineName(machine)
			break
		}
		d, err := r.Directory("DIRECTORY", typed)
		if err != nil {
			return err
		}
		if i > 0 && d.Machine != r.of {
			return cli.Usagef("DIRECTORY: all must be of one machine, got %s and %s", r.of, d.Machine)
		}
		r.of, r.chosen = d.Machine, append(r.chosen, d)
	}
	return nil
}

func (r *folderRecovery) recover(ctx context.Context, named []archive.Directory) error {
	if err := r.find(ctx, named); err != nil {
		return err
	}
	var directories, destinations []archive.Directory
	for _, pair := range r.pairs {
		r.Out.Say("%s, from %s", pair.From, pair.To)
		directories, destinations = withDirectory(directories, pair.From), withDirectory(destinations, pair.To)
	}
	where := r.of
	if r.Has(directories[0]) {
		where = "this machine"
	}
	question := "Create what is missing of " + human.Plural(len(directories), "directory", "directories") + " on " + where +
		", and restore it? Their disks must be mounted."
	if err := r.confirm.Ask(r.Options, question); err != nil {
		return err
	}
	if err := r.serve(ctx, directories, destinations); err != nil {
		return err
	}
	var recovered []shape.Directory
	for _, d := range directories {
		// The backups come first, so that an unfinished recovery is on record. The files are wanted even if they cannot be set up.
		setupErr := r.setUpBackups(ctx, d)
		if partial, err := r.restore(ctx, d); ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			r.failures = append(r.failures, d.String()+": "+withHint(err))
		} else if err := cmp.Or(r.resume(ctx, d, partial), setupErr); err != nil {
			r.failures = append(r.failures, d.String()+" is back, but not backed up: "+withHint(err))
		} else {
			recovered = append(recovered, shape.Directory(d))
		}
	}
	if err := r.Print(cli.Doc("recovered", cli.NonNil(recovered)), r.Out.Line("%s back; `signalbox folders list` shows when each is safe",
		human.Plural(len(recovered), "directory is", "directories are"))); err != nil {
		return err
	}
	return r.failure()
}

func (r *folderRecovery) failure() error {
	if len(r.failures) == 0 {
		return nil
	}
	return &cli.ExitError{Code: cli.ExitFailed, Msg: "not everything is recovered: " + cli.OneLine(strings.Join(r.failures, "; ")),
		Hint: "correct that, and repeat the command; the backups of a missing directory are off until it is back"}
}

func withHint(err error) string {
	if exit, ok := errors.AsType[*cli.ExitError](err); ok && exit.Hint != "" {
		return err.Error() + " (" + exit.Hint + ")"
	}
	return err.Error()
}

func withDirectory(list []archive.Directory, d archive.Directory) []archive.Directory {
	if slices.Contains(list, d) {
		return list
	}
	return append(list, d)
}

// find collects the backups that the server knows and the named destinations have, as far as those can be reached.
func (r *folderRecovery) find(ctx context.Context, named []archive.Directory) error {
	rows, err := r.adoptDaemons(ctx)
	if err != nil {
		return err
	}
	var all []backups.Directories
	for _, f := range rows {
		all = append(all, backups.Directories{From: archive.Directory(f.From), To: archive.Directory(f.To)})
	}
	for _, to := range named {
		if r.Has(to) && daemonhost.OwnerOf(to.Path) == "" {
			return errNoCopies(to)
		}
	}
	if err := r.serve(ctx, nil, named); err != nil {
		return err
	}
	for _, to := range named {
		copies, err := r.copiesAt(ctx, to)
		if err != nil || len(copies) == 0 {
			return cmp.Or(err, errNoCopies(to))
		}
		for _, from := range copies {
			pair := backups.Directories{From: archive.Directory(from), To: to}
			wanted := slices.DeleteFunc(slices.Clone(all), func(other backups.Directories) bool { return !r.wants(other.From) })
			if overlap := pair.CheckBeside(wanted); overlap != nil && r.wants(pair.From) {
				r.failures = append(r.failures, overlap.Error())
			} else if !slices.Contains(all, pair) {
				all = append(all, pair)
			}
		}
	}
	var others []string
	for _, pair := range all {
		switch {
		case !r.wants(pair.From):
			others = append(others, pair.From.String())
		case r.canReach(ctx, pair.To):
			r.pairs = append(r.pairs, pair)
		default:
			r.failures = append(r.failures, pair.To.String()+" cannot be reached for "+pair.From.Path+"; when it is back, repeat this with --from "+cli.ShellQuote(pair.To.String()))
		}
	}
	for _, d := range r.chosen {
		if !slices.ContainsFunc(all, func(pair backups.Directories) bool { return pair.From == d }) {
			return errNoBackup(d.String(), others)
		}
	}
	switch {
	case len(r.pairs) > 0:
		return nil
	case len(r.failures) > 0:
		return r.failure()
	}
	return errNoBackup("machine "+r.of, others)
}

func errNoCopies(to archive.Directory) error {
	return cli.NotFound("%s has no backups; mount its disk", to)
}

func errNoBackup(what string, others []string) error {
	hint := "name its destination with --from"
	if slices.Sort(others); len(others) > 0 {
		hint += "; name another machine as MACHINE:, or give this one its earlier name with --machine; there are backups of " + cli.OneLine(strings.Join(slices.Compact(others), ", "))
	}
	return &cli.ExitError{Code: cli.ExitNotFound, Msg: "no backup of " + what + " is known", Hint: hint}
}

func (r *folderRecovery) wants(d archive.Directory) bool {
	return d.Machine == r.of && (len(r.chosen) == 0 || slices.Contains(r.chosen, d))
}

// canReach goes by the mark for a destination of this machine, so that an empty mount point is never taken over.
func (r *folderRecovery) canReach(ctx context.Context, to archive.Directory) bool {
	if r.Has(to) {
		return daemonhost.OwnerOf(to.Path) != ""
	}
	_, err := r.copiesAt(ctx, to)
	return err == nil
}

func (r *folderRecovery) copiesAt(ctx context.Context, to archive.Directory) (list []shape.Directory, err error) {
	id, err := archivecmd.OptionalID(ctx, r.client, archivecmd.KindDaemon, to.DaemonName())
	if err == nil {
		err = archivecmd.Patiently(r.client).Get(ctx, archivecmd.FoldersPath+"/copies", bind.Values(shape.FolderCopiesQuery{Daemon: id}), &list)
	}
	return list, err
}

// serve gives each directory a daemon that is connected and has it.
func (r *folderRecovery) serve(ctx context.Context, directories, destinations []archive.Directory) error {
	all := slices.Concat(destinations, directories)
	var replaced []archive.Directory
	for _, d := range all {
		if err := r.checkEnd(ctx, d); err != nil {
			return err
		}
		if d.Machine == r.of { // a destination elsewhere has survived
			replaced = append(replaced, d)
		}
	}
	if err := r.forgetEarlier(ctx, replaced...); err != nil {
		return err
	}
	waiting, err := r.unserved(ctx, all, len(destinations))
	if err != nil {
		return err
	}
	for _, d := range waiting {
		if d.Destination || r.hadOnlyStopped(ctx, d) {
			continue
		}
		// A backup before the restore would make the new directory the latest snapshot, with only what programs have written there.
		dir := archive.Directory(d.Directory)
		if err := r.interrupt(ctx, dir); err != nil {
			return err
		}
		if r.Has(dir) {
			if err := os.MkdirAll(dir.Path, 0o700); err != nil { // the restore sets its mode
				return err
			}
		}
	}
	if err := r.connect(ctx, waiting); err != nil {
		return err
	}
	return awaitSetup(ctx, func() (bool, error) {
		waiting, err := r.unserved(ctx, all, len(destinations))
		return len(waiting) == 0, err
	})
}

// hadOnlyStopped starts a daemon of this user whose directory still has its mark. What that lacks was deleted, and has not been lost.
func (r *folderRecovery) hadOnlyStopped(ctx context.Context, d shape.AwaitedDaemon) bool {
	m := r.machine.Member(archive.Directory(d.Directory))
	return m != nil && d.ID != nil && *d.ID == m.ClientID && m.HasDirectory() && r.machine.start(ctx, m.Config) == nil
}

// unserved takes the first of the directories for destinations.
func (r *folderRecovery) unserved(ctx context.Context, all []archive.Directory, destinations int) (waiting []shape.AwaitedDaemon, err error) {
	daemons, err := r.daemons(ctx)
	for i, dir := range all {
		d := shape.AwaitedDaemon{Name: dir.DaemonName(), Directory: shape.Directory(dir), Destination: i < destinations}
		isServed := false
		for _, known := range daemons {
			d.MachineJoined = d.MachineJoined || known.Attached && archive.MachineOf(known.Name) == dir.Machine
			if known.Name == d.Name {
				d.ID, isServed = &known.ID, known.Attached && r.hasItsRoots(ctx, known)
			}
		}
		if !isServed {
			waiting = append(waiting, d)
		}
	}
	return waiting, err
}

// hasItsRoots is false also for a daemon that connects anew, as it does when a disk is back.
func (r *folderRecovery) hasItsRoots(ctx context.Context, d knownDaemon) bool {
	var roots []shape.Storage
	_, err := archivecmd.QueryInventory(ctx, r.client, d.Named, shape.InventoryRequest{Scope: "storage"}, 10*time.Second)
	return err == nil && r.client.Get(ctx, cli.APIPath("daemons", d.ID, "storage"), nil, &roots) == nil &&
		!slices.ContainsFunc(roots, func(s shape.Storage) bool { return s.Error != nil })
}
