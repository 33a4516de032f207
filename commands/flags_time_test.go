package commands

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/commands/cli"
)

// A flag that cannot be read is named as it was typed, with its value and the rule, and not in the words of Go's libraries.
func TestUnreadableFlags(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"notifications rules create n --group 1":      `--group: "1": write a duration with its unit, such as 30s, 5m, 12h or 2d`,
		"status --request-timeout soon":               `--request-timeout: "soon": write a duration with its unit`,
		"failures list --since yesterday":             `--since: "yesterday": write a duration back from now with its unit, such as 90s, 15m, 2h or 7d, or an ISO 8601`,
		"fires list --since 01/06/2027":               `--since: "01/06/2027": write a duration back`,
		"fires list --since -2h":                      `--since: "-2h": write a duration back`,
		"fires list --limit many":                     `--limit: "many": must be a whole number`,
		"fires list --state half":                     `--state: "half": must be one of buffered, `,
		"status --json=perhaps":                       `--json: "perhaps": must be true or false`,
		"schedules create n --args 7":                 `--args: "7": must be a JSON list`,
		"serve --schedules-grace 1":                   `schedules.grace: must be a duration with a unit, such as "60s" or "1h30m", got "1" (flag --schedules-grace)`,
		"commands issue submit-task --name n --eta 8": `--eta: "8": must be an ISO 8601 time such as 2027-06-01T08:00:00+02:00`,
		"commands issue schedule-fire --schedule-id s --task t --engine e --scheduled-for 8": `--scheduled-for: "8": must be an ISO 8601 time`,
		"commands issue retry-task --engine e --task-id t --delay -5s":                       `--delay: "-5s": must not be negative`,
	} {
		var talk bytes.Buffer
		opts := cli.NewOptions(cli.Stdio{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=/nowhere",
			"SIGNALBOX_PROJECT=p"}}, cli.Assets{})
		if code := execute(t.Context(), opts, strings.Fields(line)); code != cli.ExitUsage || !strings.HasPrefix(talk.String(), "signalbox: "+want) {
			t.Errorf("%s: exit code %d, want %q: %s", line, code, want, &talk)
		}
	}
}

// All durations of the command line are read by the one kind of flag; the settings of serve have their own, the configuration's.
func TestDurationFlagsAreOfOneKind(t *testing.T) {
	t.Parallel()
	found := 0
	walk(newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{})), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			found++
			kind := fmt.Sprintf("%T", f.Value)
			if !strings.HasSuffix(kind, ".durationFlag") && !strings.HasSuffix(kind, ".settingFlag") {
				t.Errorf("%s --%s: is a %T", cmd.CommandPath(), f.Name, f.Value)
			}
		})
	})
	if found < 15 {
		t.Errorf("%d duration flags found", found)
	}
}
