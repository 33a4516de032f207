package admin

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewRecoverCommand builds `signalbox recover`.
func NewRecoverCommand(opts *cli.Options) *cobra.Command {
	var (
		which    copyFlags
		confirm  cli.Confirmation
		rehearse rehearsal
		takeOver bool
	)
	cmd := &cobra.Command{
		Use:   "recover KIT",
		Short: "Rebuild a lost server from its recovery kit and its backups",
		Long: `Fetch the newest good backup, or the Litestream replica if that is newer, and put it in place with its secrets and
settings. Agents, daemons and room clients then reconnect unchanged. The passphrase is asked for on a terminal, and
otherwise is the first line of stdin. --backup and --as-of choose earlier data.

To practise, add --rehearse. It starts a read-only copy that you can sign in to, and leaves production and its bucket alone. The
copy is deleted when it stops, unless --data-dir names a new directory for it. With --check, for cron, the copy is tested and
deleted; the exit code is 0 if it is good and recent.

It takes the data of the server that owns the off-site backups. If a clone or a recovery test has left a second history and
nobody has decided between them, it lists both and asks. --yes does not answer that: the command exits 5, and --history chooses.

Where the package is installed, run it as root: it recovers the service. Otherwise name the directory with --data-dir; the
configuration goes to recovered.toml there, which serve reads by itself, or to the file that --config names.

The settings come from the backup, unless it carries none or the kit is newer. If they may be stale, nothing is pruned until
"signalbox pruning resume". If the bucket's key was revoked or the bucket has moved, set SIGNALBOX_OFFSITE_ACCESS_KEY_ID,
_SECRET_ACCESS_KEY, _ENDPOINT or _BUCKET, or put [offsite] into the file that --config names. The server then uses them too.

The copy is checked before you are asked to confirm. Whatever is replaced stays under another name. If the command is
interrupted, run it again; the server does not start until it has finished. It records the new owner in the off-site store,
so an old server that still runs stops its uploads, schedules and policies. If that server responds, the command refuses
unless you add --take-over.`,
		Example: `  signalbox recover kit.age
  signalbox recover kit.age --rehearse
  signalbox recover kit.age --rehearse --check < passphrase.txt
  signalbox recover kit.age --as-of '2026-03-02 14:30'
  signalbox recover kit.age --from /mnt/backups
  signalbox recover kit.age --data-dir /srv/signalbox --yes < passphrase.txt`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if opts.NamesRemoteServer() {
				return cli.Usagef("recover works on this machine only: leave out --server and SIGNALBOX_SERVER")
			}
			if err := rehearse.validate(opts, cmd); err != nil {
				return err
			}
			plan, err := which.options(opts, cmd, confirm.Yes || rehearse.check)
			if err != nil {
				return err
			}
			plan.Rehearse = rehearse.on
			if err := planPlaces(opts, &plan); err != nil {
				return err
			}
			if plan.Kit, err = openKit(opts, args[0]); err != nil {
				return err
			}
			plan.Now = opts.Now() // typing the passphrase has taken a while
			if plan.Rehearse {
				return rehearse.run(cmd.Context(), opts, plan)
			}
			plan.Replacing = func(p rebuild.Predecessor) error { return checkPredecessor(cmd.Context(), opts, p, takeOver) }
			plan.Confirm = func(s rebuild.Source) error {
				return confirm.Ask(opts, fmt.Sprintf("%s Replace the server on %s with one in %s, and lose %s?",
					recoveryVerdict(s), plan.Kit.Host, plan.DataDir, lostSince(opts, s)))
			}
			done, err := rebuild.Run(cmd.Context(), plan)
			if err != nil {
				return cli.InUse(err, "stop the server first; nothing was changed")
			}
			return showRecovered(cmd.Context(), opts, plan, done)
		},
	}
	confirm.Add(cmd)
	which.add(cmd)
	rehearse.add(cmd)
	cmd.Flags().StringVar(&which.plan.Backup, "backup", "", "ID or file name of the backup to take, as \"backups list\" shows it")
	cmd.Flags().StringVar(&which.plan.From, "from", "", "backup, directory of backups, or local copy of the bucket to take instead of those that the kit names")
	cmd.Flags().BoolVar(&which.plan.Replace, "replace", false, "replace a database that holds data; it is kept under another name")
	cmd.Flags().BoolVar(&takeOver, "take-over", false, "recover although the server to be replaced still responds")
	return cmd
}

func recoveryVerdict(s rebuild.Source) string {
	switch s.MissingAttachments {
	case 0:
		return "The copy is good."
	case 1:
		return "The database is good, but 1 attachment is missing or damaged."
	}
	return fmt.Sprintf("The database is good, but %d attachments are missing or damaged.", s.MissingAttachments)
}

func lostSince(o *cli.Options, s rebuild.Source) string {
	if s.At.IsZero() {
		return "everything acknowledged after the copy was made"
	}
	return fmt.Sprintf("everything acknowledged after %s (%s ago)", cli.Moment(s.At), max(o.Now().Sub(s.At), 0).Round(time.Second))
}

func showRecovered(ctx context.Context, o *cli.Options, plan rebuild.Options, r rebuild.Result) (err error) {
	due := forecast(ctx, o, r.Database, o.Now())
	var at *shape.Time
	if !r.Source.At.IsZero() {
		at = new(shape.Time(r.Source.At))
	}
	doc := cli.Doc("data_dir", plan.DataDir).With("config", plan.Config).With("source", r.Source.Kind).
		With("name", r.Source.Name).With("lost_after", at).With("missing_attachments", r.MissingAttachments).
		With("settings_from", settingsSource(r.Settings)).With("pruning_paused", r.Settings.Stale != "").
		With("skipped", cli.NonNil(r.Skipped)).With("kept", cli.NonNil(r.Kept)).With("owner_recorded", r.Claimed).And(due.doc())
	err = o.Print(doc, func() error {
		facts := [][2]string{{"recovered", plan.DataDir}, {"from", r.Source.Name}, {"configuration", plan.Config}, {"lost", lostSince(o, r.Source)}}
		facts = append(facts, [2]string{"settings", "from the " + settingsSource(r.Settings)})
		if r.MissingAttachments > 0 {
			facts = append(facts, [2]string{"attachments", fmt.Sprint(r.MissingAttachments, " missing or damaged")})
		}
		if due.err == nil && len(due.Due) == 0 {
			facts = append(facts, [2]string{"held", "nothing so far"})
		}
		for _, path := range r.Kept {
			facts = append(facts, [2]string{"kept", path})
		}
		return o.Out.Facts(facts...)
	})
	err = cmp.Or(err, sayHeld(o, due))
	sayCarried(o, r.Carried)
	if !r.Claimed {
		o.Out.Say("keep the old server off: nothing tells it of this one, and both would run the schedules")
	}
	if r.Settings.Stale != "" {
		o.Out.Say("the settings may be stale: check retention, sign-in and allowlists in %s before you start. "+
			"Nothing is pruned until you confirm them with `signalbox pruning resume`", plan.Config)
	}
	sayHowToStart(o, plan, config.Export(r.Settings.Config))
	return err
}

// sayHowToStart also reports the settings of the old machine that do not fit this one.
func sayHowToStart(o *cli.Options, plan rebuild.Options, settings map[string]string) {
	sources := o.ConfigSources(nil)
	sources.File, sources.Flags["data_dir"], sources.Inspect = plan.Config, plan.DataDir, server.Inspect
	start := "signalbox serve --data-dir " + cli.ShellQuote(plan.DataDir)
	replicated := settings["backup.litestream_replica"] != ""
	if plan.Credential != "" {
		sources.Env, start = []string{"SIGNALBOX_SECRET_FILE=" + plan.Credential}, "systemctl enable --now signalbox"
		if replicated {
			start += " signalbox-litestream"
		}
		if settings["backup.dir"] != "" || settings["server.tls_trust_dir"] != "" || strings.HasSuffix(settings["server.listen"], ":443") {
			o.Out.Say("port 443 and directories outside %s need their lines in `systemctl edit signalbox` again", plan.DataDir)
		}
	} else if plan.Config != filepath.Join(plan.DataDir, rebuild.ConfigFile) {
		start += " --config " + cli.ShellQuote(plan.Config)
	}
	cfg, _, warnings, err := config.Load(sources)
	o.Warn(warningTexts(warnings))
	if err != nil {
		o.Out.Say("warning: correct %s before you start: %v", plan.Config, err)
	} else if s := cfg.Secret.Secret; !s.IsZero() && s.Reveal() != settings["secret.secret"] {
		o.Out.Say("warning: a variable sets another master secret than the kit's; remove it before you start")
	}
	o.Out.Say("next: point the name that clients use at this machine, and run: %s", start)
	if replicated && plan.Credential == "" {
		o.Out.Say("then start `signalbox backups replicate` again")
	}
	o.Out.Say("once it runs, `signalbox backups create` shows whether backups work on this machine")
}
