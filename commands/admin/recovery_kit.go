package admin

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/ops/recovery"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewRecoveryKitCommand builds `signalbox recovery-kit`.
func NewRecoveryKitCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recovery-kit",
		Short: "Save the secrets and settings that a new machine needs",
		Long: `The recovery kit holds what opens the backups: the master secrets, the CA's key, the daemons' token, the configuration in
effect, and the credentials and key of the off-site backups. "signalbox recover" rebuilds the server from it.`,
		Example: "  signalbox recovery-kit save kit.age",
	}
	save := &cobra.Command{
		Use:   "save FILE",
		Short: "Save the running server's kit, encrypted with a passphrase",
		Long: `Write the kit to a new file, or to stdout for "-". The passphrase is asked for on a terminal, and otherwise is the first line
of stdin. Run it on the server's machine; from elsewhere, use the console's System page. The export is audited.`,
		Example: `  signalbox recovery-kit save kit.age
  signalbox recovery-kit save - < passphrase.txt > kit.age`,
		RunE: func(cmd *cobra.Command, args []string) error {
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			return saveKit(cmd.Context(), opts, u.client, args[0])
		},
	}
	opts.AddIfMissing(save, func(args []string) cli.Target { return kitTarget(opts, args[0]) })
	cmd.AddCommand(save, &cobra.Command{
		Use:     "show FILE",
		Short:   "Check a kit's passphrase and list what it holds, without values",
		Example: "  signalbox recovery-kit show kit.age",
		RunE:    func(_ *cobra.Command, args []string) error { return showKit(opts, args[0]) },
	})
	return cmd
}

func saveKit(ctx context.Context, o *cli.Options, c *cli.Client, path string) error {
	if path == "-" && (o.JSON || o.Stdio.IsTerminal) {
		return cli.Usagef("FILE: the kit is binary, so - needs a redirected stdout and no --json")
	}
	if path != "-" && cli.Exists(path) {
		return cli.Exitf(cli.ExitConflict, "%s exists already; name a new file", path)
	}
	passphrase, err := o.ReadHidden("passphrase", "Passphrase for the kit: ", true)
	if err != nil {
		return err
	}
	if err := input.Secret(passphrase); err != nil {
		o.Warn([]string{fmt.Sprintf("passphrase: %s, and is used as written; unless you meant that, correct it and save a new kit", err)})
	}
	var kit shape.RecoveryKit
	if err := c.Do(ctx, "POST", "/recovery-kit", nil, shape.ExportRecoveryKit{Passphrase: passphrase}, &kit); err != nil {
		return err
	}
	file, err := base64.StdEncoding.DecodeString(kit.File)
	if err != nil {
		return err
	}
	if err := writeKit(o, path, file); err != nil {
		return fmt.Errorf("the kit was not saved: %w", err)
	}
	var status shape.RecoveryStatus
	if err := c.Do(ctx, "POST", "/recovery-kit/saved", nil, shape.SavedRecoveryKit{Digest: kit.Digest}, &status); err != nil {
		return err
	}
	o.Out.Say("saved; move the kit off this machine, and keep its passphrase: nobody can open it without")
	if status.LocalOnly {
		o.Out.Say("the kit holds no data: %s", backupAdvice(status))
	}
	return o.Print(cli.Doc("path", cli.Absolute(path)).With("recovery", status), nil)
}

func writeKit(o *cli.Options, path string, file []byte) error {
	if path == "-" {
		_, err := o.Stdio.Out.Write(file)
		if f, ok := o.Stdio.Out.(*os.File); ok && err == nil {
			if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
				return f.Sync() // the server is about to stop asking for a kit
			}
		}
		return err
	}
	if err := fsync.Create(path, file); err != nil {
		return err
	}
	if err := fsync.Path(filepath.Dir(path)); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

func openKit(o *cli.Options, path string) (*recovery.Kit, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, cli.Usagef("the kit cannot be read: %w", err)
	}
	defer f.Close()
	passphrase, err := o.ReadHidden("passphrase", "Passphrase of the kit: ", false)
	if err != nil {
		return nil, err
	}
	k, err := recovery.Open(f, passphrase)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

func showKit(o *cli.Options, path string) error {
	k, err := openKit(o, path)
	if err != nil {
		return err
	}
	settings, files := slices.Sorted(maps.Keys(k.Settings)), slices.Concat(slices.Sorted(maps.Keys(k.Data)), slices.Sorted(maps.Keys(k.Files)))
	return o.Print(cli.Doc("kit", k).With("settings", settings).With("files", cli.NonNil(files)), func() error {
		return o.Out.Facts([2]string{"created", o.Out.When(new(shape.Time(k.CreatedAt)))}, [2]string{"host", k.Host}, [2]string{"version", k.Version},
			[2]string{"settings", strings.Join(settings, ", ")}, [2]string{"files", strings.Join(files, ", ")})
	})
}

// kitLine is "" for a server that does not report it.
func kitLine(o *cli.Options, s shape.RecoveryStatus) string {
	const save = "; run `signalbox recovery-kit save FILE`"
	switch s.Kit {
	case shape.KitMissing:
		return "not saved yet" + save
	case shape.KitOutdated:
		return "out of date" + save
	case shape.KitCurrent:
		return "saved " + o.Out.Relative(s.KitSavedAt)
	}
	return ""
}

func backupAdvice(s shape.RecoveryStatus) string {
	next := ", and none is off-site; run `signalbox backups create` once [offsite] is set, unless you copy them to another machine yourself"
	if s.OffsiteSet {
		next = ", and none has reached the bucket yet; run `signalbox backups create`"
	}
	switch {
	case s.SameDisk:
		return "the server's own backups share the database's disk" + next
	case s.LocalOnly:
		return "the server's own backups are on this machine" + next
	}
	return ""
}

func replicaLine(s shape.RecoveryStatus) string {
	if s.Replica == string(recovery.ReplicaUnreported) {
		return "no recent report from `signalbox backups replicate`"
	}
	return s.Replica
}
