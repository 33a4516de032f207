package commands

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/server"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

// upkeepPatience is the default wait for backups, checks and vacuums, which read the whole database.
const upkeepPatience = 24 * time.Hour

// localUpkeep is where the machine's own database is looked after: through the appliance that serves it, or, when none
// does, in the file itself under its lock.
type localUpkeep struct {
	cfg    *config.Config
	client *client
}

func (o *options) namesRemoteServer() bool {
	return o.server != "" || o.dataDir == "" && o.stdio.env("SIGNALBOX_SERVER") != ""
}

func (o *options) newUpkeep(cmd *cobra.Command) (*localUpkeep, error) {
	if o.namesRemoteServer() {
		return nil, usagef("%s works on the server's machine only: leave out --server and SIGNALBOX_SERVER, name the "+
			"data directory with --data-dir", cmd.CommandPath())
	}
	cfg, err := o.localConfig()
	if err != nil {
		return nil, err
	}
	c, err := o.newSocketClient()
	if err != nil {
		return nil, err
	}
	if !cmd.Flags().Changed("request-timeout") {
		c.timeout = upkeepPatience
	}
	return &localUpkeep{cfg: cfg, client: c}, nil
}

// database is the absolute path of the database file.
func (u *localUpkeep) database() (string, error) {
	return filepath.Abs(filepath.Join(u.cfg.DataDir, server.DatabaseFile))
}

// do asks the appliance; when nothing listens it calls stopped with the database.
func (u *localUpkeep) do(ctx context.Context, path string, query url.Values, body, answer any, stopped func(*store.File) error) error {
	err := u.client.do(ctx, "POST", path, query, body, answer)
	if !nothingListens(err) {
		return err
	}
	file, err := u.database()
	if err != nil {
		return err
	}
	f, err := store.OpenFile(ctx, file)
	if err != nil {
		return inUse(err, "it is starting or stopping, or its socket is elsewhere: name it with --config or SIGNALBOX_SERVER_ADMIN_SOCKET")
	}
	defer f.Close()
	return stopped(f)
}

// nothingListens tells a socket that is not there, or that a killed appliance left, from one that may not be opened.
func nothingListens(err error) bool {
	var unreachable *unreachableError
	return errors.As(err, &unreachable) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED))
}

// inUse makes a conflict with a next step of the error that somebody else holds the database.
func inUse(err error, hint string) error {
	if !store.InUse(err) {
		return err
	}
	e := exitf(ExitConflict, "%s", fault.Message(err))
	e.hint = hint
	return e
}

func newBackupCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the database of a running or stopped server",
		Long: `Copy the database to a new file of mode 0600. The copy is one consistent state, on disk when the command ends, and
holds everything acknowledged before it began. A running server writes the file itself, as its own user, and
keeps serving; if the server is stopped, the command copies the database under its lock. Under systemd the server
writes only to its data directory and to what ReadWritePaths= of its unit allows, and its /tmp is not yours.

An existing file is never overwritten. The master secret is not in the copy: keep secret.key (mode 0600) as well, but
apart from the copy. Without it every credential in the copy is invalid. Files that people and agents attached to messages
are not in it either: copy the directory media of the data directory afterwards.

The server also makes scheduled backups, which include those files: see "signalbox backups".`,
		Example: `  signalbox backup /var/backups/signalbox.db
  signalbox backup "/backup/signalbox-$(date +%F).db" --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if word := args[0]; isNearVerify(cmd, word) {
				return usagef("%q is not a command; did you mean verify? To copy the database to a file of that name, write ./%s", word, word)
			}
			path, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			u, err := opts.newUpkeep(cmd)
			if err != nil {
				return err
			}
			if err := opts.confirmCommandAsFile(args[0]); err != nil {
				return err
			}
			var r shape.Backup
			err = u.do(cmd.Context(), "/backup", nil, shape.NewBackup{Path: path}, &r, func(f *store.File) error {
				r, err = opts.backupStopped(cmd.Context(), f, path)
				return err
			})
			if err != nil {
				return err
			}
			if err := opts.checkCopyIsHere(path); err != nil {
				return err
			}
			err = opts.print(newDoc("backup", r), opts.out.line("%s (%s)", r.Path, bytesText(r.SizeBytes)))
			opts.sayKeepSecret(u.cfg)
			opts.sayCopyFiles(u.cfg)
			return err
		},
	}
	cmd.SuggestionsMinimumDistance = 2
	cmd.AddCommand(newBackupVerifyCommand(opts, "backup"))
	return cmd
}

// confirmCommandAsFile asks on a terminal before a word that sounds like a command becomes a file. A script gets its file, and the hint.
func (o *options) confirmCommandAsFile(word string) error {
	var meant string
	switch strings.ToLower(word) {
	case "list", "ls", "show", "status":
		meant = "`signalbox backups list`"
	case "now", "create", "new", "run":
		meant = "`signalbox backups create`"
	case "help", "download":
		meant = "`signalbox backups --help`"
	default:
		return nil
	}
	o.out.say("%q is a file name here; did you mean %s?", word, meant)
	return new(confirmation).askIfAttended(o, false, "Copy the database to the file ./"+word+"?")
}

// checkCopyIsHere looks for the copy that a server has reported, whose file systems need not be the caller's. systemd gives it
// a /tmp and a /var/tmp of its own and empties them when it stops. Anywhere else the copy may well be on a container's volume.
func (o *options) checkCopyIsHere(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if strings.HasPrefix(path, "/tmp/") || strings.HasPrefix(path, "/var/tmp/") {
		e := exitf(ExitFailed, "there is no backup at %s: the server wrote it to a temporary directory of its own, which is deleted when it stops", path)
		e.hint = "name a file in the data directory, or in a directory that ReadWritePaths= of the server's unit allows"
		return e
	}
	o.out.say("the copy is at %s as the server sees it; this command sees no such file", path)
	return nil
}

// isNearVerify tells a mistyped verify, whose copy and exit code 0 would pass for a verified backup. Words with anything but
// letters are files, and so are short ones, which cobra would take for the command's beginning.
func isNearVerify(backup *cobra.Command, word string) bool {
	notLetter := func(r rune) bool { return !unicode.IsLetter(r) }
	return len(word) >= len("verify")-1 && !strings.ContainsFunc(word, notLetter) && slices.Contains(backup.SuggestionsFor(word), "verify")
}

// restoreAttachments brings back the attachments that lie beside a backup whose database has been restored.
func (o *options) restoreAttachments(ctx context.Context, u *localUpkeep, file string) error {
	n, err := backup.RestoreAttachments(ctx, file, filepath.Join(u.cfg.DataDir, server.MediaDir))
	if err != nil {
		return fmt.Errorf("the database is restored, but not all of its attachments; fix the cause and restore again: %w", err)
	}
	if n > 0 {
		o.out.say("attachments restored: %d", n)
	}
	return nil
}

// backupLine is how the schedule of backups stands; "" without one.
func (o *options) backupLine(b *shape.BackupStatus) string {
	switch {
	case b == nil:
		return ""
	case b.LastAt == nil:
		return "no scheduled one yet, first " + o.out.relative(b.NextAt)
	}
	return fmt.Sprintf("last %s, next %s, restore tested %s", o.out.relative(b.LastAt), o.out.relative(b.NextAt), o.out.relative(b.DrilledAt))
}

func (o *options) backupStopped(ctx context.Context, f *store.File, path string) (shape.Backup, error) {
	o.out.say("no server is running; copying the database itself")
	start := o.now()
	if err := f.Backup(ctx, path); err != nil {
		return shape.Backup{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return shape.Backup{}, err
	}
	return shape.Backup{Path: path, SizeBytes: info.Size(), Seconds: o.now().Sub(start).Seconds()}, nil
}

// sayKeepSecret reminds of what no copy of the database holds.
func (o *options) sayKeepSecret(cfg *config.Config) {
	o.out.say("the master secret is not in it: keep %s too, but apart from the copy; without it the credentials in "+
		"the copy are invalid", secretPlace(cfg))
}

// sayCopyFiles reminds of the files of messages, when there are any.
func (o *options) sayCopyFiles(cfg *config.Config) {
	if dir := filepath.Join(cfg.DataDir, server.MediaDir); holdsMedia(dir) {
		o.out.say("message attachments are not in it: copy %s too, now that the database is copied", absolute(dir))
	}
}

// holdsMedia reports whether there are files; what cannot be read may hold some.
func holdsMedia(dir string) bool {
	shards, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	for _, shard := range shards {
		if len(shard.Name()) != 2 { // uploads under way
			continue
		}
		files, err := os.ReadDir(filepath.Join(dir, shard.Name()))
		if len(files) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return false
}

// secretPlace names the file of the master secret, or says that the configuration has it.
func secretPlace(cfg *config.Config) string {
	path := filepath.Join(cfg.DataDir, server.SecretFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || !cfg.Secret.Secret.IsZero() {
		return "the configured secret"
	}
	return absolute(path) + " (mode 0600)"
}

// absolute makes a path fit for a message that is read elsewhere.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
