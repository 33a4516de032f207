package queues

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// scheduleFlags are the settable fields of a schedule; only flags that were given are sent.
type scheduleFlags struct {
	engine, task, cron, every, at, timezone, dayRule, queue, priority, catchUp, source, externalID string
	args, kwargs                                                                                   cli.JSONFlag
}

func (f *scheduleFlags) add(cmd *cobra.Command) {
	f.args.Kind, f.kwargs.Kind = '[', '{'
	fl := cmd.Flags()
	fl.StringVar(&f.engine, "engine", "", "engine that runs the task, such as celery")
	fl.StringVar(&f.task, "task", "", "name of the task")
	f.addTiming(cmd)
	fl.StringVar(&f.queue, "queue", "", "queue to submit to (default: the task's own)")
	fl.Var(&cli.OneOf{Into: &f.priority, Words: []string{"critical", "high", "normal", "low"}}, "priority",
		"a label that agents do not read: critical, high, normal (default) or low")
	fl.Var(&f.args, "args", `positional arguments, a JSON list such as [1,"a"]`)
	fl.Var(&f.kwargs, "kwargs", `keyword arguments, a JSON object such as {"full":true}`)
	fl.Var(&cli.OneOf{Into: &f.catchUp, Words: []string{"skip", "fire_one_missed", "fire_all_missed"}}, "catch-up",
		"how to handle missed slots: skip, fire_one_missed (default) or fire_all_missed")
	fl.StringVar(&f.source, "source", "", "where the schedule comes from (default dashboard)")
	fl.StringVar(&f.externalID, "external-id", "", "its id in another scheduler, such as dcb:17 for celery-beat")
}

func (f *scheduleFlags) addTiming(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.cron, "cron", "", `cron expression: "30 1 * * *", six fields with seconds first, or @daily`)
	fl.StringVar(&f.every, "every", "", `interval: 30s, 5m, 1h30m, 2d, or "every 15 minutes"`)
	fl.StringVar(&f.at, "at", "", "run once, at an ISO 8601 time such as 2027-06-01T08:00:00+02:00")
	fl.StringVar(&f.timezone, "timezone", "", "IANA time zone of --cron and of --at without an offset (default UTC)")
	fl.Var(&cli.OneOf{Into: &f.dayRule, Words: []string{"either", "both"}}, "day-rule",
		"where --cron restricts day of month and day of week: either matches, as in crontab (default), or both, as in Celery")
	cmd.MarkFlagsMutuallyExclusive("cron", "every", "at")
}

func (f *scheduleFlags) body(cmd *cobra.Command) (p shape.SchedulePatch) {
	given := func(flag, value string) *string { return cli.IfChanged(cmd, flag, value) }
	nullable := func(flag, value string) bind.Nullable[string] {
		return bind.Nullable[string]{Set: cmd.Flags().Changed(flag), Value: given(flag, value)}
	}
	p.Engine, p.TaskName = given("engine", f.engine), given("task", f.task)
	p.ScheduleOptions = shape.ScheduleOptions{Timezone: given("timezone", f.timezone), Queue: nullable("queue", f.queue),
		Priority: given("priority", f.priority), Args: f.args.Raw, Kwargs: f.kwargs.Raw, Source: given("source", f.source),
		CatchUp: given("catch-up", f.catchUp), DayRule: given("day-rule", f.dayRule), ExternalID: nullable("external-id", f.externalID)}
	for flag, timing := range map[string][2]string{"cron": {"cron", f.cron}, "every": {"interval", f.every}, "at": {"clocked", f.at}} {
		if cmd.Flags().Changed(flag) {
			p.Kind, p.Expression = &timing[0], &timing[1]
		}
	}
	return p
}

func newSchedulesCreateCommand(opts *cli.Options) *cobra.Command {
	var flags scheduleFlags
	var scheduler string
	var disabled bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a schedule",
		Example: `  signalbox schedules create nightly --engine celery --task reports.nightly --cron "30 1 * * *" --timezone Europe/Berlin
  signalbox schedules create beat --engine rq --task app.beat --every 5m --catch-up skip --kwargs '{"full":true}'
  signalbox schedules create launch --engine celery --task app.launch --at 2027-06-01T08:00:00+02:00`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := flags.body(cmd).AsNew(scheduler)
			body.Name = &args[0]
			switch {
			case body.Engine == nil:
				return cli.Usagef("--engine is required")
			case body.TaskName == nil:
				return cli.Usagef("--task is required")
			case body.Kind == nil:
				return cli.Usagef("--cron, --every or --at is required")
			case disabled:
				body.IsEnabled = new(false)
			}
			s := opts.Scope(cmd.Context())
			var r cli.Record[shape.WrittenSchedule]
			if err := s.Post(cmd.Context(), s.Path("schedules"), body, &r); err != nil {
				return err
			}
			return showChanged(opts, r)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&scheduler, "scheduler", "", "scheduler that runs it (default signalbox, which is this server)")
	cmd.Flags().BoolVar(&disabled, "disabled", false, "create it disabled")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return scheduleTarget(opts, args[0], scheduler) })
	return cmd
}

func newSchedulesUpdateCommand(opts *cli.Options) *cobra.Command {
	var flags scheduleFlags
	var name string
	cmd := &cobra.Command{
		Use:   "update SCHEDULE",
		Short: "Change fields of a schedule; slots count from now when its timing changes",
		Example: `  signalbox schedules update nightly --cron "0 2 * * *"
  signalbox schedules update nightly --name nightly-report --catch-up skip`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := flags.body(cmd)
			body.Name = optional.Of(name)
			if reflect.ValueOf(body).IsZero() {
				return cli.Usagef("nothing to change: give at least one flag")
			}
			s, id, err := findSchedule(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			var r cli.Record[shape.WrittenSchedule]
			if err := s.Do(cmd.Context(), http.MethodPatch, s.Path("schedules", id), nil, body, &r); err != nil {
				return err
			}
			return showChanged(opts, r)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&name, "name", "", "new name")
	return cmd
}

// importFlags are what import and diff share.
type importFlags struct {
	source       string
	prune, adopt bool
	confirm      cli.Confirmation // of import alone
}

func (f *importFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.source, "source", "", "source of the schedules; the file's own `source` when absent, else the name of the file")
	cmd.Flags().BoolVar(&f.prune, "prune", false, "delete the source's schedules that are not in the file")
	cmd.Flags().BoolVar(&f.adopt, "adopt", false, "take over schedules of the same name from other sources")
}

const importHelp = `FILE is TOML or JSON, - is the standard input. It holds a list named schedules of objects with name, engine, task_name, kind,
expression and any optional fields. Omitted fields get their defaults, but is_enabled keeps its current value. It may name
its source. The output of "schedules list --json" or "schedules show --json" is accepted too, and so is a bare JSON list.`

func newSchedulesDiffCommand(opts *cli.Options) *cobra.Command {
	var flags importFlags
	cmd := &cobra.Command{
		Use:   "diff FILE",
		Short: "Show what an import would change",
		Long:  "Show what an import would create, change and, with --prune, delete. Nothing changes.\n\n" + importHelp,
		Example: `  signalbox schedules diff schedules.toml
  signalbox schedules diff schedules.toml --prune --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return importSchedules(opts, cmd, args[0], ":diff", &flags)
		},
	}
	flags.add(cmd)
	return cmd
}

func newSchedulesImportCommand(opts *cli.Options) *cobra.Command {
	var flags importFlags
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import schedules from a file",
		Long: "Import the schedules of one source from a file, all or nothing. Doing it again changes nothing; `schedules diff` shows what\n" +
			"it would do. --prune asks before it deletes more than half of the source's schedules.\n\n" + importHelp,
		Example: `  signalbox schedules import schedules.toml --source git
  signalbox schedules import schedules.json --prune
  signalbox schedules import empty.toml --source git --prune --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return importSchedules(opts, cmd, args[0], ":import", &flags)
		},
	}
	flags.add(cmd)
	flags.confirm.Add(cmd)
	return cmd
}

// unconfirmed tells how many schedules an import would delete, when the server wants to be told that number.
func unconfirmed(err error) (n int, asked bool) {
	var refused *cli.APIError
	if !errors.As(err, &refused) || refused.Fault.Details["field"] != "confirm_count" {
		return 0, false
	}
	count, ok := refused.Fault.Details["count"].(float64)
	return int(count), ok
}

func importSchedules(o *cli.Options, cmd *cobra.Command, path, verb string, flags *importFlags) error {
	file, err := readSchedules(o, path)
	if err != nil {
		return err
	}
	body, err := file.request(flags)
	if err != nil {
		return err
	}
	s := o.Scope(cmd.Context())
	var done struct {
		shape.Import
		Changes []cli.Record[shape.ImportChange] `json:"changes"`
	}
	err = s.Post(cmd.Context(), s.Path("schedules")+verb, body, &done)
	if n, asked := unconfirmed(err); asked {
		question := fmt.Sprintf("Delete %s, more than half of the source %v?", human.Plural(n, "schedule", "schedules"), body.Source)
		if err := flags.confirm.Ask(o, question); err != nil {
			return err
		}
		body.ConfirmCount = &n
		err = s.Post(cmd.Context(), s.Path("schedules")+verb, body, &done)
	}
	if err != nil {
		return err
	}
	o.Warn(done.Warnings)
	doc := cli.Doc("changes", cli.NonNil(done.Changes)).With("warnings", cli.NonNil(done.Warnings)).
		With("notes", cli.NonNil(done.Notes))
	return o.Print(doc, func() error {
		table, unchanged := [][]string{}, 0
		for _, c := range done.Changes {
			if c.V.Action == "unchanged" {
				unchanged++
				continue
			}
			table = append(table, []string{c.V.Action, c.V.Name, strings.Join(c.V.Fields, ", ")})
		}
		if len(table) > 0 {
			if err := o.Out.Table([]string{"CHANGE", "NAME", "FIELDS"}, table); err != nil {
				return err
			}
		}
		o.Out.Text("%d different, %d unchanged", len(table), unchanged)
		if verb == ":import" && len(table) > 0 {
			o.Out.Say("the changes were applied")
		}
		showNotes(o, done.Notes)
		return nil
	})
}
