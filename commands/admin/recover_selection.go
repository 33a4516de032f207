package admin

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/commands/cli"
)

// copyFlags choose among the backups and replicas, for recover and restore.
type copyFlags struct {
	plan         rebuild.Options
	asOf         string
	noLitestream bool
}

func (f *copyFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.asOf, "as-of", "", "take the newest data up to this time: 2027-03-02, '2027-03-02 14:30', or a duration ago such as 3h")
	flags.BoolVar(&f.plan.Abandoned, "include-abandoned", false, "also consider the copies that an earlier restore has abandoned")
	flags.StringVar(&f.plan.History, "history", "", "ID of the history to recover, where there are several")
	flags.BoolVar(&f.noLitestream, "no-litestream", false, "take a backup although there is a Litestream replica")
	addLitestreamFlag(cmd, &f.plan.Litestream)
}

// options refuses empty values too: `--as-of "$TYPO"` did not mean the newest copy.
func (f *copyFlags) options(o *cli.Options, cmd *cobra.Command, unattended bool) (rebuild.Options, error) {
	plan := f.plan
	plan.Env, plan.Now = o.Stdio.Env, o.Now()
	plan.Say = func(format string, args ...any) { o.Out.Say("%s", cli.OneLine(fmt.Sprintf(format, args...))) }
	plan.Choose = func(all []rebuild.History) (string, error) { return chooseHistory(o, all, f.plan.History, unattended) }
	if f.noLitestream {
		plan.Litestream = ""
	}
	given := cmd.Flags().Changed
	plan.Backup = strings.TrimSpace(plan.Backup)
	switch {
	case given("backup") && !rebuild.IsBackupID(plan.Backup):
		return plan, cli.Usagef("--backup: must be an ID or a file name from `signalbox backups list`, got %q; --from takes a path", plan.Backup)
	case given("backup") && (given("as-of") || given("history")):
		return plan, cli.Usagef("--backup names one backup, so leave out --as-of and --history")
	case !given("as-of"):
		return plan, nil
	}
	at, err := input.AsOf(f.asOf, plan.Now.Location())
	if err != nil {
		ago, err := cli.ParseDuration(f.asOf)
		if err != nil || ago <= 0 {
			return plan, cli.Usagef("--as-of: must be a date such as 2027-03-02, a time such as '2027-03-02 14:30' or a duration such as 3h, got %q", f.asOf)
		}
		at = plan.Now.Add(-ago)
	}
	if at.Year() < 2000 || at.After(plan.Now.AddDate(0, 0, 1)) { // today's date stands for its end
		return plan, cli.Usagef("--as-of: must be between the year 2000 and today, got %q", f.asOf)
	}
	plan.AsOf = at
	return plan, nil
}
