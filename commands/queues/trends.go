package queues

import (
	"cmp"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

type trendFlags struct {
	since, until, by, name, engine, sort string
	step                                 time.Duration
	limit                                int
	points                               bool
}

// NewTrendsCommand builds `signalbox trends`.
func NewTrendsCommand(opts *cli.Options) *cobra.Command {
	var f trendFlags
	cmd := &cobra.Command{
		Use:   "trends",
		Short: "Show throughput, failure rate, run times and queue depth over time",
		Example: `  signalbox trends
  signalbox trends --since 7d --by task --sort failed
  signalbox trends --by queue --name mail --step 1h --points`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			query, err := f.query(opts.Now())
			if err != nil {
				return err
			}
			s := opts.Scope(cmd.Context())
			var t cli.Record[shape.Trend]
			if err := s.Get(cmd.Context(), s.Path("trends"), query, &t); err != nil {
				return err
			}
			return opts.Print(cli.Doc("trend", t), func() error { return f.show(opts, t.V) })
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.since, "since", "", "start: an age such as 7d, or a time (default: 24h before the end)")
	fs.StringVar(&f.until, "until", "", "end: an age, or a time (default: now)")
	cli.DurationVar(fs, &f.step, "step", 0, "1m, 10m, 1h or 6h (default: the finest that fits)")
	fs.StringVar(&f.by, "by", "", "one row for each task, queue or worker")
	fs.StringVar(&f.name, "name", "", "only this task, queue or worker; needs --by")
	fs.StringVar(&f.engine, "engine", "", "only the queue of this engine; needs --by queue and --name")
	fs.StringVar(&f.sort, "sort", "", "order of the rows: finished (default), failed, runtime or depth")
	fs.IntVar(&f.limit, "limit", 10, "maximum number of named rows, 1 to 250")
	fs.BoolVar(&f.points, "points", false, "one row for each step of the total")
	for flag, words := range map[string][]string{"by": {"task", "queue", "worker"}, "sort": {"finished", "failed", "runtime", "depth"}} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cli.Words(words...))
	}
	return cmd
}

func (f *trendFlags) query(now time.Time) (url.Values, error) {
	since, err := cli.TimeBound("--since", f.since, now)
	if err != nil {
		return nil, err
	}
	until, err := cli.TimeBound("--until", f.until, now)
	if err != nil {
		return nil, err
	}
	query := shape.TrendQuery{By: f.by, Name: f.name, Engine: f.engine, Sort: f.sort, Limit: &f.limit}
	query.Since, query.Until = shape.Timestamp(since), shape.Timestamp(until)
	if d, err := cli.ParseDuration(f.since); err == nil && d > 0 && until == "" {
		// The same steps as the console shows, by the server's clock.
		query.Last, query.Since = shape.TrendSpan(f.since), ""
	}
	if f.step != 0 {
		query.Step = shape.TrendSpan(human.Duration(f.step))
	}
	return bind.Values(query), nil
}

func (f *trendFlags) show(o *cli.Options, t shape.Trend) error {
	if t.CountedSince != nil {
		o.Out.Say("counted since %s: earlier tasks were stored by a version without trends", o.Out.Stamp(t.CountedSince))
	}
	if g := t.Gaps; g != nil {
		o.Out.Say("Celery's events had %s; what workers without an agent did then is not counted", gapsText(g))
	}
	if f.points {
		return showTrendPoints(o, &t)
	}
	if t.Names > len(t.Series) && len(t.Series) == f.limit {
		defer o.Out.Say("%d of %d are shown; raise --limit", len(t.Series), t.Names)
	}
	return showTrend(o, &t)
}

func showTrend(o *cli.Options, t *shape.Trend) error {
	row := func(name string, s *shape.TrendSeries) []string {
		rate := "-"
		if s.FailureRate != nil {
			rate = shape.Percent(*s.FailureRate)
		}
		return []string{cmp.Or(t.Label(s), name), cli.Itoa(s.Finished), cli.Itoa(s.Failed), rate, cli.Itoa(s.Retried), runtimeText(s.P50MS),
			runtimeText(s.P95MS), cli.Number(s.MaxDepth), textSparkline(s.Points.Finished)}
	}
	var rows [][]string
	for i := range t.Series {
		rows = append(rows, row("(other)", &t.Series[i]))
	}
	return o.Out.Table([]string{"NAME", "FINISHED", "FAILED", "FAILURE RATE", "RETRIED", "P50", "P95", "MAX DEPTH", "OVER TIME"},
		append(rows, row("(all)", &t.Total)))
}

func showTrendPoints(o *cli.Options, t *shape.Trend) error {
	p := &t.Total.Points
	rows := make([][]string, min(len(p.Finished), len(p.Failed), len(p.Retried), len(p.P50MS), len(p.P95MS), len(p.Depth)))
	for i := range rows {
		from := t.From.Std().Add(time.Duration(int64(i)*t.StepSeconds) * time.Second)
		rows[i] = []string{o.Out.LocalOr(from, time.RFC3339), cli.Itoa(p.Finished[i]), cli.Itoa(p.Failed[i]), cli.Itoa(p.Retried[i]),
			runtimeText(p.P50MS[i]), runtimeText(p.P95MS[i]), cli.Number(p.Depth[i])}
	}
	return o.Out.Table([]string{"FROM", "FINISHED", "FAILED", "RETRIED", "P50", "P95", "MAX DEPTH"}, rows)
}

func runtimeText(ms *int64) string {
	if ms == nil {
		return "-"
	}
	return human.Duration(time.Duration(*ms) * time.Millisecond)
}

// textSparkline draws counts as at most 24 bars. The lowest bar is for zero alone.
func textSparkline(counts []int64) string {
	const most = 24
	var sums []int64
	for part := range slices.Chunk(counts, max(1, (len(counts)+most-1)/most)) {
		var sum int64
		for _, n := range part {
			sum += max(n, 0)
		}
		sums = append(sums, sum)
	}
	bars, line := []rune("▁▂▃▄▅▆▇█"), ""
	for _, sum := range sums {
		top := max(1, slices.Max(sums))
		line += string(bars[(sum*int64(len(bars)-1)+top-1)/top])
	}
	return line
}
