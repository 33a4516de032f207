package queues

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// maxRulesFile bounds what is read of a file of rules. An export of the largest rules fits.
const maxRulesFile = 4 << 20

func newAutomationExportCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "export",
		Short:   "Write the project's automation rules as TOML, for `rules import`",
		Example: "  signalbox rules export > rules.toml\n  signalbox rules export --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, rules, err := automationRules(cmd.Context(), opts)
			if err != nil {
				return err
			}
			definitions := []shape.RuleDefinition{}
			for _, r := range rules {
				definitions = append(definitions, r.V.Definition)
			}
			return opts.Print(cli.Doc("rules", definitions), func() error {
				return toml.NewEncoder(opts.Stdio.Out).Encode(map[string]any{"rules": definitions})
			})
		},
	}
}

// readRules reads the list of a file of rules, or of stdin for "-".
func readRules(o *cli.Options, path string) (json.RawMessage, error) {
	text, err := o.ReadText("FILE", path, maxRulesFile)
	if err != nil {
		return nil, err
	}
	data, err := jsonOrTOML(path, text)
	if err != nil {
		return nil, cli.Usagef("%s: %w", path, err)
	}
	var top map[string]json.RawMessage
	if json.Unmarshal(data, &top) == nil {
		for _, key := range slices.Sorted(maps.Keys(top)) {
			if key != "rules" && key != "schema_version" {
				return nil, cli.Usagef("%s: %q is unknown: each rule begins with [[rules]]", path, key)
			}
		}
	}
	if top["rules"] == nil { // an empty file is more often a failed export than the wish to have no rules
		return nil, cli.Usagef("%s: must have the list rules; rules = [] is none", path)
	}
	return top["rules"], nil
}

func newAutomationImportCommand(opts *cli.Options) *cobra.Command {
	var (
		prune, dry bool
		confirm    cli.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import automation rules from a file",
		Long: `Import automation rules from a TOML or JSON file, all or nothing; - is stdin. Rules are matched by name, and a field
that the file leaves out gets its default. Doing it again changes nothing. ` + "`rules export`" + ` writes such a file.`,
		Example: "  signalbox rules import rules.toml --dry-run\n  signalbox rules import rules.toml --prune --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			rules, err := readRules(opts, args[0])
			if err != nil {
				return err
			}
			s := opts.Scope(cmd.Context())
			var done shape.RulesImported
			send := func(dry bool) error {
				body := shape.RawAutomationImport{Rules: rules}
				body.Prune, body.DryRun = prune, dry
				return s.Post(cmd.Context(), s.Path("rules")+":import", body, &done)
			}
			if prune && !dry {
				if err := send(true); err != nil {
					return err
				}
				if err := confirmPruning(opts, &confirm, done.Changes); err != nil {
					return err
				}
			}
			if err := send(dry); err != nil {
				return err
			}
			if !dry {
				if _, now, err := automationRules(cmd.Context(), opts); err == nil { // the import stands, also if this fails
					warnOfRules(opts, now)
				}
			}
			return showRuleChanges(opts, done.Changes, dry)
		},
	}
	cmd.Flags().BoolVar(&prune, "prune", false, "delete the project's automation rules that are not in the file")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what would change")
	confirm.Add(cmd)
	return cmd
}

func confirmPruning(o *cli.Options, confirm *cli.Confirmation, changes []shape.RuleChange) error {
	var names []string
	for _, c := range changes {
		if c.Action == "delete" {
			names = append(names, cli.OneLine(c.Name))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return confirm.Ask(o, fmt.Sprintf("Delete %s: %s?", human.Plural(len(names), "automation rule", "automation rules"),
		strings.Join(names, ", ")))
}

func showRuleChanges(o *cli.Options, changes []shape.RuleChange, dry bool) error {
	return o.Print(cli.Doc("changes", cli.NonNil(changes)).With("dry_run", dry), func() error {
		var rows [][]string
		for _, c := range changes {
			if c.Action != "unchanged" {
				rows = append(rows, []string{c.Action, c.Name, c.Sentence})
			}
		}
		if len(rows) > 0 {
			if err := o.Out.Table([]string{"CHANGE", "NAME", "RULE"}, rows); err != nil {
				return err
			}
		}
		o.Out.Text("%d different, %d unchanged", len(rows), len(changes)-len(rows))
		if dry {
			o.Out.Text("nothing was changed")
		}
		return nil
	})
}
