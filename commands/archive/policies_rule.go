package archive

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// PolicyFlags are the flags that say a policy's rule.
type PolicyFlags struct {
	refreshLimit                          string
	from, keepFree, hours                 string
	selection                             shape.ResourceFilter
	copies                                int
	on, to                                []string
	ignore                                []string
	ignoreFile, keepVersions, keepDeleted string
	options                               *cli.Options
	giveUp, libraryLinks, refresh         bool
	attributeLoss                         bool
	leaveStopped                          bool
	seeded, retention, every              time.Duration
	maxAway                               time.Duration
	ratio                                 float64
	given                                 func(flag string) bool
}

func (r *PolicyFlags) add(cmd *cobra.Command, opts *cli.Options) {
	f := cmd.Flags()
	r.AddForBackups(cmd, opts)
	f.StringVar(&r.from, "from", "", "the source daemon")
	addSelection(cmd, &r.selection)
	f.IntVar(&r.copies, "copies", 2, "how many copies to keep, including the source until it is evicted")
	f.StringArrayVar(&r.on, "on", nil, "DAEMON or DAEMON:ROOT that must have a copy; repeatable")
	f.StringArrayVar(&r.to, "to", nil, "DAEMON or DAEMON:ROOT where further copies may go, best first (default: wherever a route leads); repeatable")
	f.BoolVar(&r.giveUp, "evict", false, "evict the source as soon as there are enough other copies")
	cli.DurationVar(f, &r.seeded, "evict-after", 0, "evict it only after seeding this long, such as 30d")
	f.Float64Var(&r.ratio, "evict-ratio", 0, "evict it only at this ratio or above; with --evict-after both must hold")
	cli.DurationVar(f, &r.retention, "retention", 0, "how long evicted content stays in the source's trash, from 0s to 90d (default 7d)")
	f.BoolVar(&r.libraryLinks, "allow-library-links", false, "also evict files that have hard links elsewhere; those links stay")
	f.BoolVar(&r.attributeLoss, "allow-attribute-loss", false, "also evict files whose ACLs or extended attributes the copy lacks")
	f.BoolVar(&r.refresh, "refresh", false, "back folders up: their copies follow the source, and keep old versions")
	cli.DurationVar(f, &r.maxAway, "max-away", 0, "how long the daemons of --on and --to may be offline or without their disks before an alert, such as 30d")
	f.BoolVar(&r.leaveStopped, "leave-stopped", false, "do not start torrents at their copies, so that only the source seeds")
	for _, flag := range []string{"from", "on", "to"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, completeDaemons(opts))
	}
}

// AddForBackups adds the flags that `folders update` has too.
func (r *PolicyFlags) AddForBackups(cmd *cobra.Command, opts *cli.Options) {
	f := cmd.Flags()
	r.given, r.options = f.Changed, opts
	f.StringVar(&r.refreshLimit, "refresh-limit", "", "ask for approval when more of the files are removed or replaced, from 1% to 100% (default 30%)")
	f.StringArrayVar(&r.ignore, "ignore", nil, "also ignore files by this gitignore pattern; repeatable; '' empties the list, which starts with system litter")
	f.StringVar(&r.ignoreFile, "ignore-file", "", "also ignore files by the patterns in this gitignore file; - is stdin")
	f.StringVar(&r.keepVersions, "keep-versions", "", "how long to keep replaced files, such as 90d or forever; thin keeps all for 2 days, daily ones for 3 months, then monthly ones (default thin)")
	f.StringVar(&r.keepDeleted, "keep-deleted", "", "how long to keep the last version of a deleted file, such as 365d (default forever)")
	f.StringVar(&r.keepFree, "keep-free", "", "space to leave free at the destination, such as 10GiB (default 1GiB)")
	f.StringVar(&r.hours, "hours", "", "start work only in these hours, such as 22:00-06:00")
	cli.DurationVar(f, &r.every, "every", time.Hour, "how often to check for changes, from 1m to 7d")
}

// Apply changes the rule by the flags that were given.
func (r *PolicyFlags) Apply(ctx context.Context, c *cli.Client, rule *shape.PolicyRule) (err error) {
	exclude := rule.Select.Exclude
	if r.given("exclude") {
		exclude = slices.DeleteFunc(r.selection.Exclude, func(pattern string) bool { return pattern == "" })
	}
	if slices.ContainsFunc([]string{"label", "category", "tracker", "path", "all"}, r.given) {
		rule.Select.ResourceFilter = r.selection
	}
	rule.Select.Exclude = exclude
	if err := checkSelection(shape.BatchSelection(rule.Select), "--label, --category, --tracker, --path"); err != nil {
		return err
	}
	if r.given("copies") || rule.Copies == 0 {
		rule.Copies = r.copies
	}
	if err := r.applyRefresh(rule); err != nil {
		return err
	}
	if err := cmp.Or(r.applyIgnore(rule), r.applyRetention(rule)); err != nil {
		return err
	}
	if r.given("leave-stopped") {
		rule.LeaveStopped = r.leaveStopped
	}
	if r.given("max-away") {
		rule.MaxAwaySeconds = int64(r.maxAway / time.Second)
	}
	if r.given("hours") {
		rule.Hours = r.hours
	}
	if r.given("every") {
		if rule.EverySeconds = int64(r.every / time.Second); r.every < time.Minute {
			return cli.Usagef("--every: must be from 1m to 7d, got %s", human.Duration(r.every))
		}
	}
	if r.given("keep-free") {
		n, err := parseKeepFree(r.keepFree)
		if err != nil {
			return err
		}
		rule.KeepFreeBytes = n
	}
	if err := r.applyGiveUp(rule); err != nil {
		return err
	}
	if r.given("from") {
		source, err := findNamed(ctx, c, KindDaemon, r.from)
		if err != nil {
			return err
		}
		rule.Source = shape.UUID(source.ID)
	}
	if r.given("on") {
		rule.On, err = policyPlaces(ctx, c, r.on)
	}
	if r.given("to") && err == nil {
		rule.To, err = policyPlaces(ctx, c, r.to)
	}
	return err
}

func (r *PolicyFlags) applyRefresh(rule *shape.PolicyRule) error {
	if r.given("refresh") {
		rule.Refresh = r.refresh
	}
	if !rule.Refresh || r.given("refresh-limit") {
		rule.RefreshLimitPercent = 0
	}
	if r.refreshLimit == "" {
		return nil
	}
	percent, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(r.refreshLimit, "%")))
	switch {
	case err != nil || percent < 1 || percent > 100:
		return cli.Usagef("--refresh-limit: must be a whole percentage from 1%% to 100%%, got %q", r.refreshLimit)
	case !rule.Refresh:
		return cli.Usagef("--refresh-limit is for a policy that refreshes its copies; add --refresh")
	}
	rule.RefreshLimitPercent = percent
	return nil
}

func (r *PolicyFlags) applyRetention(rule *shape.PolicyRule) error {
	if !rule.Refresh {
		rule.KeepVersionsSeconds, rule.KeepDeletedSeconds, rule.Thinning = 0, 0, ""
	}
	if r.given("keep-versions") {
		rule.Thinning = "off"
	}
	for _, f := range []struct {
		name, text, words string
		into              *int64
	}{{"keep-versions", r.keepVersions, "thin or forever", &rule.KeepVersionsSeconds}, {"keep-deleted", r.keepDeleted, "forever", &rule.KeepDeletedSeconds}} {
		d, err := cli.ParseDuration(f.text)
		isThin := f.name == "keep-versions" && strings.EqualFold(f.text, "thin")
		switch {
		case !r.given(f.name):
		case f.text == "" || strings.EqualFold(f.text, "forever"):
			*f.into = 0
		case !isThin && (err != nil || d < 24*time.Hour):
			return cli.Usagef("--%s: must be at least 1d, or %s; got %q", f.name, f.words, f.text)
		case !rule.Refresh:
			return cli.Usagef("--%s is for a policy that refreshes its copies; add --refresh", f.name)
		case isThin:
			*f.into, rule.Thinning = 0, "on"
		default:
			*f.into = int64(d / time.Second)
		}
	}
	if versions, deleted := rule.KeepVersionsSeconds, rule.KeepDeletedSeconds; deleted != 0 && (versions == 0 && rule.Thinning == "off" || deleted < versions) {
		return cli.Usagef("--keep-deleted: needs --keep-versions, and must be at least as long")
	}
	return nil
}

func (r *PolicyFlags) applyGiveUp(rule *shape.PolicyRule) error {
	conditions := r.given("evict-after") || r.given("evict-ratio")
	switch {
	case r.given("evict") && !r.giveUp && conditions:
		return cli.Usagef("--evict=false excludes --evict-after and --evict-ratio")
	case math.IsNaN(r.ratio) || math.IsInf(r.ratio, 0):
		return cli.Usagef("--evict-ratio: must be a number")
	case r.seeded != 0 && r.seeded < time.Second: // it would be sent as no condition at all
		return cli.Usagef("--evict-after: must be at least 1s, got %s", human.Duration(r.seeded))
	case r.given("evict") && !r.giveUp:
		rule.GiveUp = nil
	case rule.GiveUp == nil && (r.giveUp || conditions):
		rule.GiveUp = &shape.PolicyGiveUp{}
	}
	g := rule.GiveUp
	if g == nil {
		if r.given("retention") || r.given("allow-library-links") || r.given("allow-attribute-loss") {
			return cli.Usagef("--retention, --allow-library-links and --allow-attribute-loss are for a policy that evicts the source; add --evict")
		}
		return nil
	}
	if r.given("evict-after") {
		g.SeededSeconds = int64(r.seeded / time.Second)
	}
	if r.given("evict-ratio") {
		g.Ratio = r.ratio
	}
	if r.given("retention") {
		seconds := int64(r.retention / time.Second)
		g.RetentionSeconds = &seconds
	}
	if r.given("allow-library-links") {
		g.AllowLibraryLinks = r.libraryLinks
	}
	if r.given("allow-attribute-loss") {
		g.AllowAttributeLoss = r.attributeLoss
	}
	return nil
}

// policyPlaces reads DAEMON or DAEMON:ROOT, where a daemon's whole name wins. An empty text names none, so that it empties the list.
func policyPlaces(ctx context.Context, c *cli.Client, args []string) (places []shape.PolicyPlace, err error) {
	for _, arg := range args {
		if arg == "" {
			continue
		}
		root := ""
		d, err := findNamed(ctx, c, KindDaemon, arg)
		if i := strings.LastIndexByte(arg, ':'); i > 0 && fault.Is(err, fault.NotFound) {
			root = arg[i+1:]
			d, err = findNamed(ctx, c, KindDaemon, arg[:i])
		}
		if err != nil {
			return nil, err
		}
		places = append(places, shape.PolicyPlace{Daemon: shape.UUID(d.ID), Root: root})
	}
	return places, nil
}

// droppedPaths warns of the paths that an update leaves out, since --path is easily taken to add one.
func droppedPaths(was, now shape.PolicyRule) (warnings []string) {
	if len(now.Select.Paths) == 0 {
		return nil
	}
	for _, old := range was.Select.Paths {
		covers := func(path string) bool { return strings.HasPrefix(old+"/", strings.TrimSuffix(path, "/")+"/") }
		if !slices.ContainsFunc(now.Select.Paths, covers) {
			warnings = append(warnings, fmt.Sprintf("--path replaces the policy's paths, which no longer include %q; repeat it to go on copying that", old))
		}
	}
	return warnings
}
