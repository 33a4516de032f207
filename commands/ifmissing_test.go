package commands

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

// otherVerbs create nothing that has a name. Any verb that is not listed counts as creating.
var otherVerbs = strings.Fields(`
accept accept-loss activate adopt allow approve approvers archive ask backup bundle ca cancel chat check completion count declare-engines delete
delete-message demo diff disable dismiss doctor dry-run edit edit-message enable end evict exit-codes explain export extract forget
healthcheck ignore import items leave limit link list ls manifest module move narrow order orders password pause policy preview prune purge queue recover refresh
remove reopen repair replicate requeue reset resolve resources restore resume resync retry review revoke role rollback rooms rotate
routes run runs say scrub search secret send serve set settle setups show skip start status storage tail take-over test transfer tree
trends trigger unarchive undo unlink unpair update vacuum verify version versions watch`)

// repeatable are the commands that sound as if they needed --if-missing, with the reason why they do not.
var repeatable = map[string]string{
	"backups create":   "a backup has no name, and each run is meant to make one",
	"daemons invite":   "a new link replaces the earlier one; daemon join creates the daemon",
	"daemons admit":    "admitting a daemon twice changes nothing",
	"folders add":      "keeps a backup that exists",
	"policies routes":  "creates only the routes that are missing",
	"rooms invite":     "keeps existing members",
	"rules import":     "updates by name",
	"schedules import": "updates by name",
	"tls init":         "keeps an existing CA, and says so",
}

func TestEveryCreatingCommandTakesIfMissing(t *testing.T) {
	creates := regexp.MustCompile(`^(Create|Register|Define|Add)\b`)
	walk(Tree(), func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "signalbox ")
		flag := cmd.Flags().Lookup(cli.IfMissingFlag)
		switch {
		case flag != nil:
			if _, ok := flag.Annotations[cli.IfMissingFlag]; !ok {
				t.Errorf("%s has an --if-missing of its own; use AddIfMissing", path)
			}
		case isGroup(cmd), repeatable[path] != "", cmd.Parent().Name() == "issue", cmd.Parent().Name() == "bench":
		case !slices.Contains(otherVerbs, cmd.Name()), creates.MatchString(cmd.Short):
			t.Errorf("%s lacks --if-missing: call AddIfMissing, or list it in otherVerbs or repeatable", path)
		}
	})
}
