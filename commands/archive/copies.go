package archive

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// copiesView is how content is judged, and how fresh the facts are to be.
type copiesView struct {
	fresh  freshness
	maxAge time.Duration
	check  bool
	// failures are of the listings that this command asked for, by daemon ID.
	failures map[string]error
}

func (v *copiesView) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&v.fresh.rescan, "rescan", false, "rescan the content of all online daemons first")
	cli.DurationVar(cmd.Flags(), &v.fresh.wait, "wait", time.Minute, "how long to wait for each daemon, up to 2m")
	cli.DurationVar(cmd.Flags(), &v.maxAge, "max-age", 0, "how long a verification stays valid; default archive.scrub_days")
	cmd.Flags().BoolVar(&v.check, "check", false, "rescan, then exit with 1 unless all selected content is safe or still downloading and its daemons respond; kept content fails if you name it")
}

func (v *copiesView) query() (q shape.CopiesQuery, _ error) {
	if v.maxAge != 0 && v.maxAge < time.Second {
		return q, cli.Usagef("--max-age: must be at least 1s, got %s", v.maxAge)
	}
	q.MaxAgeSeconds = shape.VerificationAge(v.maxAge / time.Second)
	return q, nil
}

// NewCopiesCommand builds `signalbox copies`.
func NewCopiesCommand(opts *cli.Options) *cobra.Command {
	cmd := newCopiesListCommand(opts)
	cmd.Use = "copies"
	cmd.Short = "Check that content has verified copies; scrub for bit rot and repair it"
	cmd.Example = `  signalbox copies
  signalbox copies show holiday
  signalbox copies scrub holiday --watch
  signalbox copies repair holiday`
	cmd.AddCommand(newCopiesListCommand(opts), newCopiesShowCommand(opts), newCopiesScrubCommand(opts), newCopiesMendCommand(opts),
		newCopiesAcceptCommand(opts), newCopiesDismissCommand(opts))
	return cmd
}

func newCopiesListCommand(opts *cli.Options) *cobra.Command {
	var (
		view     copiesView
		f        cli.Filters
		daemon   string
		verdicts []string
		unsafe   bool
		missing  bool
	)
	cmd := &cobra.Command{
		Use:   "list [TEXT]",
		Short: "List content and whether it is safe, optionally filtered by name",
		Long: `List content across all daemons, with a verdict and its reason. Content is safe with two complete copies on two daemons that are
known to share neither bytes nor a disk, none corrupt, and one verified recently. A torrent client's report does not count.

A verification covers only the files that it read. A copy is "changed" when a file has another size or mtime, or was missing:
its verification no longer counts. It is "touched" when only an inode or ctime differs: it still counts, but no eviction relies on
it. Both are read again by a scrub.

Content is "lost" when the files of its last copy are gone. It stays listed until it is back or you dismiss it. It is "kept"
when you have deleted it at a policy's source, and one copy stays; that is unsafe only if you ask for it by name.

A folder's copy counts if it has every file intact, whatever else is in it. The reason names the exceptions.

The list uses each daemon's last inventory, which the server renews every archive.inventory_interval. --rescan and --check request
a new one. A missing inventory is requested automatically.`,
		Example: `  signalbox copies list --unsafe
  signalbox copies list holiday --rescan --json
  signalbox copies list --daemon attic --max-age 30d --check`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			query, err := view.query()
			if err != nil {
				return err
			}
			if verdicts, err = ChosenVerdicts(verdicts, unsafe); err != nil {
				return err
			}
			named := len(args) == 1 && args[0] != ""
			if named && unsafe {
				verdicts = append(verdicts, string(copies.Kept))
			}
			query.Verdict = shape.VerdictList(strings.Join(verdicts, ","))
			query.Missing = missing
			if len(args) == 1 {
				query.Text = args[0]
			}
			ctx := cmd.Context()
			c := opts.Client()
			if query.Daemon, err = OptionalID(ctx, c, KindDaemon, daemon); err != nil {
				return err
			}
			if err := askHolders(ctx, opts, c, &view); err != nil {
				return err
			}
			pages := &contentPages{client: c}
			p, err := cli.FetchPages[shape.Content](ctx, pages, "/copies", bind.Values(query), &f)
			if err != nil {
				return err
			}
			if err := printContents(opts, p, &pages.totals); err != nil || !view.check {
				return err
			}
			return cmp.Or(view.checkAsked(&pages.totals), checkCounts(&pages.totals, verdicts, named))
		},
	}
	view.add(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cli.NameVar(cmd, &daemon, "daemon", "only content with a copy at this daemon", completeDaemons(opts))
	cmd.Flags().StringSliceVar(&verdicts, "verdict", nil, "only these: "+strings.Join(verdictLabels(), ", "))
	cmd.Flags().BoolVar(&unsafe, "unsafe", false, "only what is not safe, kept or still downloading")
	cmd.Flags().BoolVar(&missing, "missing", false, "only content with a copy that is gone, lacks files or is unlisted")
	_ = cmd.RegisterFlagCompletionFunc("verdict", cli.Words(verdictLabels()...))
	return cmd
}

func verdictWords() (words []string) {
	for _, v := range copies.Verdicts() {
		words = append(words, string(v))
	}
	return words
}

func verdictLabels() []string { return shape.VerdictLabels(verdictWords()) }

// passesCheck reports the verdicts that call for no action. A deleted folder with one copy left is not safe for whoever names it,
// but must not fail every later check of the whole archive.
func passesCheck(verdict string, named bool) bool {
	return verdict == string(copies.Safe) || verdict == string(copies.Downloading) || verdict == string(copies.Kept) && !named
}

// ChosenVerdicts turns --verdict and --unsafe into the verdicts that the API takes.
func ChosenVerdicts(named []string, unsafe bool) ([]string, error) {
	var chosen []string
	for _, v := range named {
		word := cli.MatchState(append(verdictLabels(), verdictWords()...), v)
		if word == "" {
			return nil, cli.Usagef("--verdict: must be one of %s, got %q", strings.Join(verdictLabels(), ", "), v)
		}
		chosen = append(chosen, shape.VerdictValues(word)...)
	}
	switch {
	case !unsafe:
		return chosen, nil
	case len(named) > 0:
		return nil, cli.Usagef("--unsafe: cannot be combined with --verdict")
	}
	return slices.DeleteFunc(verdictWords(), func(v string) bool { return passesCheck(v, false) }), nil
}

// checkAsked fails --check when the verdicts rest on a report that its daemon cannot renew.
func (v *copiesView) checkAsked(t *shape.ContentTotals) error {
	var why []string
	for _, d := range t.Unasked {
		switch {
		case !d.Online:
			why = append(why, d.Name+" is offline")
		case d.Problem != nil:
			why = append(why, d.Name+" could not list its content: "+*d.Problem)
		default:
			why = append(why, d.Name+" has never listed its content")
		}
	}
	for _, d := range t.Daemons {
		// The server knows of no problem with a daemon that is only slow or busy.
		if err := v.failures[d.ID]; err != nil && d.Online && d.Problem == nil {
			why = append(why, err.Error())
		}
	}
	if len(why) == 0 {
		return nil
	}
	return cli.Exitf(cli.ExitFailed, "not known to be safe: %s", cli.OneLine(strings.Join(why, "; ")))
}

// checkCounts is the exit of --check. Finding nothing at all is no proof of safety.
func checkCounts(t *shape.ContentTotals, verdicts []string, named bool) error {
	all, bad := 0, 0
	for v, n := range t.Counts {
		if all += n; !passesCheck(v, named) && (len(verdicts) == 0 || slices.Contains(verdicts, v)) {
			bad += n
		}
	}
	switch {
	case bad > 0:
		return cli.Exitf(cli.ExitFailed, "%d of %d not safe", bad, all)
	case t.Unhashed > 0:
		return cli.Exitf(cli.ExitFailed, "%s not hashed yet, and so not known to be safe", human.Count(uint64(t.Unhashed), "resource"))
	case all == 0:
		return cli.NotFound("no such content is known")
	}
	return nil
}

// contentPages reads pages of content, and keeps what holds for all of them.
type contentPages struct {
	client *cli.Client
	totals shape.ContentTotals
}

func (p *contentPages) Get(ctx context.Context, path string, query url.Values, out any) error {
	var all struct {
		cli.Page[shape.Content]
		shape.ContentTotals
	}
	err := p.client.Get(ctx, path, query, &all)
	*out.(*cli.Page[shape.Content]), p.totals = all.Page, all.ContentTotals
	return err
}

// askHolders has the daemons that are online list their resources: all of them for --rescan and --check, else those that never did.
func askHolders(ctx context.Context, o *cli.Options, c *cli.Client, v *copiesView) error {
	var daemons []shape.Daemon
	if err := c.Get(ctx, "/daemons", nil, &daemons); err != nil {
		return err
	}
	v.failures = map[string]error{}
	for _, d := range daemons {
		if d.State != "online" {
			continue
		}
		if !v.fresh.rescan && !v.check {
			if view, err := resourceView(ctx, c, cli.APIPath("daemons", d.ID, "resources")); err != nil {
				return err
			} else if view != nil {
				continue
			}
		}
		var err error
		for _, scope := range []string{"resources", "storage"} {
			if err == nil {
				_, err = askInventory(ctx, o, c, shape.Named{ID: d.ID, Name: d.Name}, shape.InventoryRequest{Scope: scope}, v.fresh.wait)
			}
		}
		switch {
		case err == nil:
		case v.fresh.rescan:
			return err
		case v.check && cli.ExitCode(err) == cli.ExitAuth:
			o.Out.Say("this key may not rescan, so the check uses the last inventories; the server renews them every archive.inventory_interval")
			return nil
		default:
			v.failures[d.ID] = err
		}
	}
	return nil
}

func printContents(o *cli.Options, p *cli.Page[shape.Content], t *shape.ContentTotals) error {
	doc := cli.PageDoc(p, cli.Doc("counts", t.Counts).With("unhashed", t.Unhashed).With("max_age_seconds", t.MaxAgeSeconds).With("daemons", t.Daemons).
		With("unasked", t.Unasked))
	return o.Print(doc, func() error {
		var rows [][]string
		for _, c := range cli.Values(p.Items) {
			rows = append(rows, []string{c.Name, SizeText(c.Bytes), holders(&c), c.Label(), c.Reason, copies.ShortKey(c.Key)})
		}
		header := []string{"NAME", "SIZE", "WHERE", "VERDICT", "WHY", "KEY"}
		if slices.ContainsFunc(cli.Values(p.Items), func(c shape.Content) bool { return c.Qualifier != "" }) {
			header = append(header, "WHICH")
			for i, c := range p.Items {
				rows[i] = append(rows[i], cli.Dash(c.V.Qualifier))
			}
		}
		if err := o.Out.Table(header, rows); err != nil {
			return err
		}
		if p.NextCursor != nil {
			o.Out.Say("there are more; --limit shows more at once")
		}
		var sums []string
		for _, v := range verdictLabels() {
			if n := shape.CountVerdict(t.Counts, v); n > 0 {
				sums = append(sums, fmt.Sprintf("%d %s", n, v))
			}
		}
		if len(sums) == 0 {
			o.Out.Say("hint: %s; then try again with --rescan", hintReading)
		} else {
			o.Out.Say("%s", strings.Join(sums, ", "))
		}
		if t.Counts["lost"] > 0 {
			o.Out.Say("lost: if a disk is not mounted, mount it, and the next listing ends the alert")
			o.Out.Say("lost: if it was deleted on purpose, `signalbox copies dismiss KEY` or `signalbox copies dismiss --all` ends the alert")
		}
		if t.Counts["shared"] > 0 {
			o.Out.Say("shared: %s", shape.Content{Verdict: "shared"}.Remedy())
		}
		for _, d := range t.Daemons {
			o.Out.Say("%s %s", cli.OneLine(d.Name), holderText(o, &d))
		}
		return nil
	})
}

func holders(c *shape.Content) string { return strings.Join(c.Holders(), ", ") }

// holderText tells how old the knowledge of a daemon is.
func holderText(o *cli.Options, d *shape.Holder) string {
	text := "never listed all its content"
	if d.ListedAt != nil {
		text = "listed its content " + o.Out.Relative(d.ListedAt)
	}
	if d.Unhashed > 0 {
		text += "; " + unhashedText(d.Unhashed)
	}
	if !d.Online {
		text += "; it is offline"
	} else if d.Problem != nil {
		text += "; it could not be asked: " + cli.OneLine(*d.Problem)
	}
	return text
}

func unhashedText(n int) string {
	return "it has yet to hash " + human.Count(uint64(n), "resource") + ", not listed until then"
}
